-- Plays on a headless server. A player without a client moves stacks between a hoard, the shared chest and
-- the feeder, and clicks what the chest's formspec shows. A piston pushes the chest and the feeder to
-- and fro. The nodes share a map block, and so are saved together.
local HOARD, CHEST, FEEDER = vector.new(1, 1, 1), vector.new(2, 1, 1), vector.new(3, 1, 1)
local world = minetest.get_worldpath()

-- Compiled loops over tables can crash the server: see the mod's init.lua.
local jit = rawget(_G, "jit")
if jit then
	jit.off(true, true)
end

minetest.register_node("silo_mesh_play:hoard", {})
minetest.register_craftitem("silo_mesh_play:coal", { description = "Coal" })
minetest.register_craftitem("silo_mesh_play:Ticket", { description = "Ticket" })
minetest.register_tool("silo_mesh_play:pick", { description = "Pick" })

local function tell(message)
	io.write(minetest.write_json(message), "\n")
	io.flush()
end

local function inventory_at(pos)
	return minetest.get_meta(pos):get_inventory()
end

local function stack_of(name, count, wear, fields)
	local stack = ItemStack({ name = "silo_mesh_play:" .. name, count = count, wear = wear })
	for field, value in pairs(fields or {}) do
		stack:get_meta():set_string(field, value)
	end
	return stack
end

local function starter_kit()
	local kit = {
		stack_of("pick", 1, 0),
		stack_of("pick", 1, 31000),
		stack_of("pick", 1, 65535, { description = minetest.colorize("#f00", "Größe ✨ [a;b],\\") }),
		stack_of("coal", 7, 0, { [""] = "old", ["$byte"] = "%41\255\0\n", custom_data = "{b:1, a:2}", ["1"] = "x" }),
		stack_of("coal", 5, 0, { description = "Latin-1 \233", text = ("A long story. "):rep(300) }),
	}
	for number = 1, 40 do
		table.insert(kit, stack_of("Ticket", 50, 0, { description = "Ticket " .. number }))
	end
	for _ = 1, 10 do
		table.insert(kit, stack_of("coal", 99, 0))
	end
	return kit
end

-- Counts by the engine's own description of a stack, so an item that has changed on its way is another kind.
local function count(counts, stacks)
	for _, stack in ipairs(stacks) do
		if not stack:is_empty() then
			local fields = {}
			for name, value in pairs(stack:get_meta():to_table().fields) do
				table.insert(fields, minetest.sha1(name) .. minetest.sha1(value))
			end
			table.sort(fields)
			local kind = ("%s %d %s"):format(stack:get_name(), stack:get_wear(), minetest.sha1(table.concat(fields)))
			counts[kind] = (counts[kind] or 0) + stack:get_count()
		end
	end
	return counts
end

local formspec = ""
function minetest.show_formspec(_, _, shown)
	formspec = shown
end

local player = {
	is_player = function() return true end,
	get_player_name = function() return "sam" end,
	get_pos = function() return CHEST end,
}

local function submit(fields)
	for _, handler in ipairs(minetest.registered_on_player_receive_fields) do
		handler(player, "silo_mesh:chest", fields)
	end
end

local function buttons()
	local names = {}
	for name in formspec:gmatch("tooltip%[(take_%x+);") do
		table.insert(names, name)
	end
	return names
end

local function click_any()
	local names = buttons()
	if names[1] then
		submit({ [names[math.random(#names)]] = "" })
	end
end

local function carry(from, list, to)
	local source, target = inventory_at(from), inventory_at(to)
	local size = source:get_size(list)
	local first = math.random(size)
	for step = 0, size - 1 do
		local slot = (first + step) % size + 1
		local stack = source:get_stack(list, slot)
		if not stack:is_empty() and target:room_for_item("main", stack) then
			source:set_stack(list, slot, target:add_item("main", stack))
			return true
		end
	end
	return false
end

local function browse()
	if formspec:find(";next;", 1, true) then
		submit({ next = ">" })
	else
		submit({ find = "Search", search = ({ "", "", "ticket 1", "größe", "COAL" })[math.random(5)] })
	end
end

-- Moves a node as Mesecons does, and returns its new position.
local function push(pos)
	local node, saved = minetest.get_node(pos), minetest.get_meta(pos):to_table()
	local target = vector.new(pos.x, 3 - pos.y, pos.z)
	minetest.remove_node(pos)
	minetest.set_node(target, node)
	minetest.get_meta(target):from_table(saved)
	tell({ pushed = 1 })
	return target
end

local function open_chest()
	minetest.registered_nodes["silo_mesh:chest"].on_rightclick(CHEST, nil, player)
end

local function exists(name)
	local file = io.open(world .. "/" .. name)
	return file and file:close()
end

local function account_at(pos)
	return minetest.deserialize(minetest.get_meta(pos):get("account") or "return {}")
end

-- Takes everything out of the storage, so that the final count sees real stacks only.
local function finish()
	submit({ find = "Search", search = "" })
	click_any()
	local is_idle = minetest.registered_nodes["silo_mesh:chest"].can_dig
	if not (exists("report") and is_idle(CHEST) and is_idle(FEEDER)) then
		return tell({ idle = is_idle(CHEST) and is_idle(FEEDER) })
	end
	local held = count({}, inventory_at(HOARD):get_list("main"))
	local debts = 0
	for _, pos in ipairs({ CHEST, FEEDER }) do
		for _, debt in pairs(account_at(pos)) do
			local stack = dofile(minetest.get_modpath("silo_mesh") .. "/items.lua").to_stack(debt.item)
			local kind = next(count({}, { stack }))
			held[kind] = (held[kind] or 0) + debt.count
			debts = debts - debt.count
		end
	end
	-- The last word may have been that the chest is busy, if an exchange began just before the report was asked for.
	tell({ idle = true, held = held, debts = debts })
end

local function act()
	minetest.after(0.1, act)
	while carry(CHEST, "out", HOARD) do
		tell({ moved = 1 })
	end
	if exists("finish") then
		return finish()
	end
	local choice = math.random(10)
	if choice <= 3 then
		click_any()
	elseif choice == 4 then
		browse()
	elseif carry(HOARD, "main", choice <= 7 and CHEST or FEEDER) then
		tell({ fed = choice > 7 and 1 or 0 })
	end
	-- A click has just begun an exchange, which is therefore in flight.
	if choice == 1 and math.random(2) == 1 then
		CHEST, FEEDER = push(CHEST), push(FEEDER)
		open_chest()
	end
end

local function begin()
	if minetest.get_node(CHEST:offset(0, 1, 0)).name == "silo_mesh:chest" then
		CHEST, FEEDER = CHEST:offset(0, 1, 0), FEEDER:offset(0, 1, 0)
	end
	if minetest.get_node(HOARD).name ~= "silo_mesh_play:hoard" then
		minetest.set_node(HOARD, { name = "silo_mesh_play:hoard" })
		minetest.set_node(CHEST, { name = "silo_mesh:chest" })
		minetest.set_node(FEEDER, { name = "silo_mesh:feeder" })
		inventory_at(HOARD):set_size("main", 256)
		inventory_at(HOARD):set_list("main", starter_kit())
	elseif minetest.settings:get_bool("silo_mesh_play.forget_marks") then
		minetest.get_meta(CHEST):set_string("mark", "")
		minetest.get_meta(FEEDER):set_string("mark", "")
	end
	minetest.forceload_block(HOARD, true)
	open_chest()
	tell({ kit = count({}, starter_kit()) })
	act()
end

minetest.after(0, minetest.emerge_area, HOARD, HOARD, function()
	minetest.after(0, begin)
end)
