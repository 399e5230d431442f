std = "lua51"
max_line_length = 120
read_globals = { "ItemStack", "minetest", "vector" }

-- The play stands in for a player's client, and so intercepts the formspecs.
files["play"] = { globals = { "minetest.show_formspec" } }
