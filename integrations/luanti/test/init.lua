-- Uses the chest's formspec as a player would, and prints each step that has succeeded. The storage begins with
-- 40 kinds of tickets and an item of another game, and has room for 10 more items.
local CHEST = vector.new(1, 1, 1)

minetest.register_craftitem("silo_mesh_test:ticket", { description = "Ticket" })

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

local function scenario()
	local chest = minetest.registered_nodes["silo_mesh:chest"]
	minetest.set_node(CHEST, { name = "silo_mesh:chest" })
	minetest.forceload_block(CHEST, true)
	local inventory = minetest.get_meta(CHEST):get_inventory()
	chest.on_rightclick(CHEST, nil, player)
	await("first page", shows("1-32 of 41"))
	submit({ next = ">" })
	await("second page", shows("33-41 of 41"))
	submit({ previous = "<" })
	await("back", shows("1-32 of 41"))

	submit({ [search("diamond", "foreign item", "(not of this game)")] = "" })
	submit({ [search("NO. 17]", "search, with the name escaped", "No. 17\\]\\;")] = "" })
	await("take", function() return not inventory:is_empty("out") end)
	assert(inventory:get_stack("out", 1):get_meta():get_string("description") == "No. 17];")
	assert(inventory:get_stack("out", 2):is_empty(), "the foreign item was taken")
	assert(not chest.can_dig(CHEST))
	await("the page follows", shows("0-0 of 0"))

	inventory:set_list("out", {})
	inventory:add_item("main", "silo_mesh_test:ticket 50")
	await("what does not fit returns", function() return inventory:get_stack("out", 1):get_count() == 39 end)
	inventory:set_list("out", {})
	await("an empty chest can be dug", function() return chest.can_dig(CHEST) end)
end

minetest.after(0, minetest.emerge_area, CHEST, CHEST, function()
	local running = coroutine.create(scenario)
	local function resume()
		assert(coroutine.resume(running))
		if coroutine.status(running) == "dead" then
			return minetest.request_shutdown()
		end
		minetest.after(0.05, resume)
	end
	minetest.after(0, resume)
end)
