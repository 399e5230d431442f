std = "lua51"
max_line_length = 120
read_globals = { "ItemStack", "hopper", "minetest", "pipeworks", "vector" }

-- The play and the test stand in for a player's client, and so intercept the formspecs.
files["play"] = { globals = { "minetest.show_formspec" } }
files["test"] = files["play"]
