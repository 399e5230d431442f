-- Uses the chest's formspec as a player would, and prints each step that has succeeded. The storage begins with
-- 40 kinds of tickets and an item of another game, and has room for 10 more items.
-- The test has left a chest of version 0.2 in the file `former.lua`.
local CHEST, INACTIVE = vector.new(1, 1, 1), vector.new(500, 1, 1)
-- What the first start of the world leaves for the second.
local notes = minetest.get_mod_storage()

minetest.register_craftitem("silo_mesh_test:ticket", { description = "Ticket" })

local jit = rawget(_G, "jit")
assert(not jit or jit.status(), "the compiler must stay on for other mods")

local serialize_of_engine = minetest.serialize
function minetest.serialize(value) -- luacheck: ignore 122
	assert(not debug.traceback():find("/silo_mesh/", 1, true), "compiled code of the engine's serializer can crash it")
	return serialize_of_engine(value)
end

do
	local serialize = dofile(minetest.get_modpath("silo_mesh") .. "/serialize.lua")
	local text = 'a"]]\\\r\n\0001\255'
	local copy = minetest.deserialize(serialize({ [text] = { text, false, -2 ^ 53 }, ["end"] = 0.1, empty = {} }))
	assert(copy[text][1] == text and copy[text][2] == false and copy[text][3] == -2 ^ 53, "a list must survive")
	assert(copy["end"] == 0.1 and next(copy.empty) == nil, "a record must survive")
end

minetest.register_alias("former:ticket", "silo_mesh_test:ticket")

local run_debt_cases = dofile(minetest.get_modpath("silo_mesh_test") .. "/debts.lua")

local chat = ""
function minetest.chat_send_player(_, message) -- luacheck: ignore 122
	chat = message
end

local formspec = ""
function minetest.show_formspec(_, _, shown)
	formspec = shown
end

local player_pos = CHEST
local player = {
	is_player = function() return true end,
	get_player_name = function() return "sam" end,
	get_pos = function() return player_pos end,
}

local function submit(fields)
	for _, handler in ipairs(minetest.registered_on_player_receive_fields) do
		handler(player, "silo_mesh:chest", fields)
	end
end

local function await(step, holds)
	repeat
		coroutine.yield()
	until holds()
	io.write(minetest.write_json({ step = step }), "\n")
	io.flush()
end

local function shows(text)
	return function() return formspec:find(text, 1, true) end
end

local function search(text, step, expected)
	submit({ key_enter_field = "search", search = text })
	await(step, shows(expected))
	return formspec:match("tooltip%[(take_%x+);")
end

local function held(pos)
	local sum = 0
	for _, list in pairs(minetest.get_meta(pos):get_inventory():get_lists()) do
		for _, stack in ipairs(list) do
			sum = sum + stack:get_count()
		end
	end
	return sum
end

local function place(pos, name, saved)
	minetest.set_node(pos, { name = name })
	if saved then
		minetest.get_meta(pos):from_table(saved)
	end
	return minetest.get_meta(pos):get_inventory()
end

local function tick(pos)
	minetest.registered_nodes["silo_mesh:chest"].on_timer(pos)
end

-- Sam's own storage begins with 5 tickets under their former name.
local function personal_chest(pos)
	local chest = minetest.registered_nodes["silo_mesh:personal_chest"]
	local stranger = { get_player_name = function() return "eve" end }
	assert(chest.allow_metadata_inventory_take(pos, "out", 1, ItemStack("silo_mesh_test:ticket"), stranger) == 0)
	chest.on_rightclick(pos, nil, player)
	await("a player's own storage", shows("1-1 of 1"))
	submit({ refill = "true" })
	submit({ [formspec:match("tooltip%[(take_%x+);")] = "" })
	await("an item under an alias", function() return held(pos) == 5 end)

	local inventory = minetest.get_meta(pos):get_inventory()
	inventory:set_list("out", {})
	assert(chest.tube.insert_object(pos, nil, ItemStack("silo_mesh_test:ticket 99")):is_empty())
	repeat
		coroutine.yield()
		tick(pos)
	until inventory:is_empty("main")
	local saved = minetest.get_meta(pos):to_table()
	assert(saved.fields.account, "no move is in flight")
	local copy, moved, second_copy = pos:offset(0, 1, 0), pos:offset(0, 2, 0), pos:offset(0, 3, 0)
	place(copy, "silo_mesh:personal_chest", saved)
	tick(copy)
	minetest.remove_node(pos)
	-- A fast piston pushes it again before it has been visited.
	place(second_copy, "silo_mesh:personal_chest", saved)
	minetest.remove_node(second_copy)
	place(moved, "silo_mesh:personal_chest", saved)
	tick(moved)
	assert(minetest.get_meta(moved):get("scope") == saved.fields.scope, "a moved chest has lost its session")
	place(second_copy, "silo_mesh:personal_chest", saved)
	tick(second_copy)
	-- An editor brings back a chest at its old place, long after this run has forgotten its scope.
	saved.fields.scope = "forgotten"
	place(pos, "silo_mesh:personal_chest", saved)
	tick(pos)
	for _, each in ipairs({ copy, second_copy, pos }) do
		assert(not minetest.get_meta(each):contains("account") and held(each) == 0, "a copy has the account")
	end
	await("a moved chest finishes its exchange", function() return chest.can_dig(moved) end)
	return moved
end

-- After a crash, the map may hold a move of which the mod's storage knows nothing.
local function moved_before_a_crash(origin)
	local function load_at(pos)
		minetest.swap_node(pos, { name = "silo_mesh:personal_chest" })
		local fields = { scope = "before the crash", place = minetest.pos_to_string(origin), is_personal = "1" }
		minetest.get_meta(pos):from_table({ fields = fields })
	end
	local function keeps_scope(pos)
		load_at(pos)
		tick(pos)
		return minetest.get_meta(pos):get("scope") == "before the crash"
	end
	load_at(origin)
	assert(not keeps_scope(origin:offset(0, 1, 0)), "a copy has the session of its original")
	minetest.get_meta(origin):from_table(nil)
	assert(keeps_scope(origin:offset(0, 2, 0)), "a chest that was moved before a crash has lost its session")
end

local function world_has(name)
	return function()
		local file = io.open(minetest.get_worldpath() .. "/" .. name)
		return file and file:close()
	end
end

-- No player is near this chest, so it gets no visit after its deposit has begun. Returns its metadata of that moment.
local function distant_deposit(pos, owner)
	local is_emerged = false
	minetest.emerge_area(pos, pos, function() is_emerged = true end)
	await("a distant chest of " .. owner, function() return is_emerged end)
	local inventory = place(pos, "silo_mesh:personal_chest")
	minetest.get_meta(pos):set_string("owner", owner)
	inventory:add_item("main", "silo_mesh_test:ticket 7")
	repeat
		coroutine.yield()
		tick(pos)
	until inventory:is_empty("main")
	return minetest.get_meta(pos):to_table().fields
end

-- The test creates a file once it has the items.
local function inactive_chest()
	notes:set_string("before the deposit", minetest.write_json(distant_deposit(INACTIVE, "eve")))
	await("the deposit of an inactive chest arrives", world_has("taken"))
end

local function deposit_before_the_stop(pos)
	distant_deposit(pos, "ida")
	await("a deposit before the stop", function() return not minetest.get_meta(pos):contains("account") end)
end

local function after_the_restart()
	await("the last deposit of the earlier run arrives", world_has("taken after the restart"))
	minetest.load_area(INACTIVE)
	local meta, copy = minetest.get_meta(INACTIVE), minetest.parse_json(notes:get_string("before the deposit"))
	assert(copy.account, "the copy does not hold the items")
	for name, value in pairs(copy) do
		meta:set_string(name, value)
	end
	repeat
		coroutine.yield()
		tick(INACTIVE)
	until meta:get("mark") ~= copy.mark
	assert(meta:get("scope") == copy.scope, "a chest that was rolled back has lost its session")
	assert(held(INACTIVE) == 0 and not meta:contains("account"), "a chest that was rolled back keeps its deposit")
	await("a chest that was rolled back is corrected", function() return true end)
end

local function refill(pos)
	submit({ quit = "true" })
	io.write(minetest.write_json({ step = "new token" }), "\n")
	io.flush()
	await("a chest refills, with a new token", function() return held(pos) == 5 end)
	minetest.get_meta(pos):set_string("refill", "")
end

local function scenario()
	local chest = minetest.registered_nodes["silo_mesh:chest"]
	minetest.set_node(CHEST, { name = "silo_mesh:chest" })
	minetest.forceload_block(CHEST, true)
	local inventory = minetest.get_meta(CHEST):get_inventory()
	local former, personal = CHEST:offset(2, 0, 0), CHEST:offset(4, 0, 0)
	place(personal, "silo_mesh:personal_chest")
	minetest.registered_nodes["silo_mesh:personal_chest"].after_place_node(personal, player)
	run_debt_cases(CHEST:offset(8, 0, 0))
	moved_before_a_crash(CHEST:offset(6, 0, 0))
	place(former, "silo_mesh:chest")
	for name, value in pairs(dofile(minetest.get_worldpath() .. "/former.lua")) do
		minetest.get_meta(former):set_string(name, value)
	end
	await("a chest of version 0.2 gets its unsaved deposit back", function() return held(former) == 3 end)

	chest.on_rightclick(CHEST, nil, player)
	await("a loading node", shows("Loading..."))
	await("a refused node", shows("Server refused"))
	await("first page", shows("1-32 of 41"))
	submit({ next = ">" })
	await("second page", shows("33-41 of 41"))
	submit({ previous = "<" })
	await("back", shows("1-32 of 41"))

	search(("石"):rep(70) .. "\255", "a search is cut between characters", "search;;" .. ("石"):rep(64) .. "]")
	await("and is answered", shows("0-0 of 0"))
	submit({ [search("diamond", "foreign item", "(not of this game)")] = "" })
	local button = search("NO. 17]", "search, with the name escaped", "No. 17\\]\\;")
	submit({ [button] = "" })
	submit({ [button] = "" })
	await("a short take says why", function() return chat == "The chest took out 0: the storage has no more." end)
	await("take", function() return not inventory:is_empty("out") end)
	assert(inventory:get_stack("out", 1):get_meta():get_string("description") == "No. 17];")
	assert(inventory:get_stack("out", 2):is_empty(), "the foreign item was taken")
	assert(not chest.can_dig(CHEST))
	await("the page follows", shows("0-0 of 0"))

	inventory:set_list("out", {})
	inventory:add_item("main", "silo_mesh_test:ticket 50")
	chest.on_metadata_inventory_put(CHEST, "main", 1, inventory:get_stack("main", 1), player)
	await("what does not fit returns", function() return inventory:get_stack("out", 1):get_count() == 39 end)
	inventory:set_list("out", {})
	await("an empty chest can be dug", function() return chest.can_dig(CHEST) end)

	inactive_chest()
	refill(personal_chest(personal))
	deposit_before_the_stop(vector.new(700, 1, 1))
end

minetest.after(0, minetest.emerge_area, CHEST, CHEST, function()
	local running = coroutine.create(notes:contains("before the deposit") and after_the_restart or scenario)
	local function resume()
		assert(coroutine.resume(running))
		if coroutine.status(running) == "dead" then
			return minetest.request_shutdown()
		end
		minetest.after(0.05, resume)
	end
	minetest.after(0, resume)
end)
