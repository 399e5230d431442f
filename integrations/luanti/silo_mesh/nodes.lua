-- The chests, which show a storage, and the feeder, which sends whatever it is given into the shared one.
local mod = ...
local exchange, window = mod.exchange, mod.window

local VISIT_EVERY_S = 1

local pipeworks = minetest.get_modpath("pipeworks") and pipeworks
local hopper = minetest.get_modpath("hopper") and hopper

local function is_allowed(pos, player)
	local meta, name = minetest.get_meta(pos), player and player:get_player_name() or ""
	return not minetest.is_protected(pos, name) and (not meta:contains("is_personal") or meta:get("owner") == name)
end

local function connect_hoppers(name, lists)
	local sides = { { "bottom", name, "main" }, { "side", name, "main" } }
	if lists.out then
		table.insert(sides, { "top", name, "out" })
	end
	hopper:add_container(sides)
end

local function tube_of(drawn_list)
	return {
		can_insert = function(pos, _, stack)
			return minetest.get_meta(pos):get_inventory():room_for_item("main", stack)
		end,
		insert_object = function(pos, _, stack)
			return minetest.get_meta(pos):get_inventory():add_item("main", stack)
		end,
		input_inventory = drawn_list,
		connect_sides = { left = 1, right = 1, front = 1, back = 1, top = 1, bottom = 1 },
	}
end

local function register(name, colour, lists, definition)
	local common = {
		tiles = { "[combine:16x16^[noalpha^[colorize:" .. colour .. ":255" },
		groups = {
			choppy = 2,
			oddly_breakable_by_hand = 2,
			silo_mesh = 1,
			silo_mesh_chest = lists.out and 1,
			tubedevice = 1,
			tubedevice_receiver = 1,
		},
		-- A tube does not say on whose behalf it draws.
		tube = tube_of(lists.out and not definition._is_personal and "out" or nil),
		is_ground_content = false,
		on_construct = function(pos)
			local meta = minetest.get_meta(pos)
			for list, size in pairs(lists) do
				meta:get_inventory():set_size(list, size)
			end
			meta:set_string("infotext", definition.description)
			meta:set_string("formspec", definition._formspec or "")
			meta:set_string("is_personal", definition._is_personal and "1" or "")
			mod.scopes.note_construction(pos)
			minetest.get_node_timer(pos):start(VISIT_EVERY_S)
		end,
		after_place_node = function(pos, placer)
			local owner = definition._is_personal and placer and placer:get_player_name() or ""
			if owner ~= "" then
				minetest.get_meta(pos):set_string("owner", owner)
				minetest.get_meta(pos):set_string("infotext", definition.description .. " of " .. owner)
			end
			if pipeworks then
				pipeworks.after_place(pos)
			end
		end,
		on_destruct = exchange.removing,
		after_dig_node = function(pos, _, metadata)
			exchange.dug(metadata.fields)
			if pipeworks then
				pipeworks.after_dig(pos)
			end
		end,
		on_timer = function(pos)
			exchange.visit(pos)
			window.redraw(pos)
			return true
		end,
		can_dig = exchange.is_empty,
		-- An explosion would destroy the mark, without which nothing can be undone.
		on_blast = function() end,
		allow_metadata_inventory_put = function(pos, list, _, stack, player)
			return list == "main" and is_allowed(pos, player) and stack:get_count() or 0
		end,
		on_metadata_inventory_put = function(pos, _, _, _, player)
			exchange.filled(pos, player)
		end,
		allow_metadata_inventory_take = function(pos, _, _, stack, player)
			return is_allowed(pos, player) and stack:get_count() or 0
		end,
		allow_metadata_inventory_move = function(pos, _, _, list, _, count, player)
			return list == "main" and is_allowed(pos, player) and count or 0
		end,
	}
	for field, value in pairs(definition) do
		common[field] = value
	end
	minetest.register_node(name, common)
	if hopper then
		connect_hoppers(name, lists)
	end
end

local function show_window(pos, _, player)
	if player and player:is_player() and is_allowed(pos, player) then
		window.open(pos, player)
	end
end

register("silo_mesh:chest", "#3b5b8c", { main = 4, out = 4 }, {
	description = "Shared Chest",
	on_rightclick = show_window,
})

register("silo_mesh:personal_chest", "#3b8c5b", { main = 4, out = 4 }, {
	description = "Personal Chest",
	_is_personal = true,
	on_rightclick = show_window,
})

register("silo_mesh:feeder", "#8c6b3b", { main = 8 }, {
	description = "Shared Chest Feeder",
	_formspec = "formspec_version[4]size[10.75,7.3]list[context;main;0.5,0.5;8,1]"
		.. "list[current_player;main;0.5,2.1;8,4]listring[]",
})

if minetest.get_modpath("default") then
	minetest.register_craft({
		type = "shapeless",
		output = "silo_mesh:chest",
		recipe = { "default:chest", "default:mese_crystal" },
	})
	minetest.register_craft({
		type = "shapeless",
		output = "silo_mesh:feeder",
		recipe = { "silo_mesh:chest", "default:steel_ingot" },
	})
	minetest.register_craft({
		type = "shapeless",
		output = "silo_mesh:personal_chest",
		recipe = { "silo_mesh:chest", "default:gold_ingot" },
	})
end
