-- Runs the cases of debt-cases.json, which the test has put into the world, against a node's real inventory.
local source = minetest.get_modpath("silo_mesh")
local accounts = loadfile(source .. "/account.lua")({
	items = dofile(source .. "/items.lua"),
	serialize = dofile(source .. "/serialize.lua"),
})

local PREFIX = "silo_mesh_test:"
local KINDS = { "gem", "ore" }
for _, kind in ipairs(KINDS) do
	minetest.register_craftitem(PREFIX .. kind, { stack_max = 10 })
end

local function run(case, meta)
	meta:from_table(nil)
	local inventory, account, held, owed = meta:get_inventory(), {}, {}, {}
	inventory:set_size("main", case.slots)
	for _, kind in ipairs(KINDS) do
		for _ = 1, case.holds[kind] or 0 do
			inventory:add_item("main", PREFIX .. kind)
		end
		accounts.book(account, { id = PREFIX .. kind }, case.owed[kind] or 0)
	end
	accounts.write(meta, account)
	accounts.settle(meta)
	for _, stack in ipairs(inventory:get_list("main")) do
		held[stack:get_name()] = (held[stack:get_name()] or 0) + stack:get_count()
	end
	for _, entry in pairs(accounts.read(meta)) do
		owed[entry.item.id] = entry.count
	end
	for _, kind in ipairs(KINDS) do
		assert(held[PREFIX .. kind] == case.ends.holds[kind] and owed[PREFIX .. kind] == case.ends.owed[kind], case.name)
	end
end

return function(pos)
	local file = assert(io.open(minetest.get_worldpath() .. "/debt-cases.json"))
	for _, case in ipairs(minetest.parse_json(file:read("*a"))) do
		-- The inventory is the engine's own, so no mod can give it a quirk.
		if not case.quirk then
			run(case, minetest.get_meta(pos))
		end
	end
	file:close()
end
