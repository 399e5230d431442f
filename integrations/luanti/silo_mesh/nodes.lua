-- The chest, which shows the storage, and the feeder, which sends whatever it is given into the storage.
local mod = ...
local exchange, window = mod.exchange, mod.window

local VISIT_EVERY_S = 1

local function is_allowed(pos, player)
	return not minetest.is_protected(pos, player:get_player_name())
end

local function register(name, colour, lists, definition)
	local common = {
		tiles = { "[combine:16x16^[noalpha^[colorize:" .. colour .. ":255" },
		groups = { choppy = 2, oddly_breakable_by_hand = 2, silo_mesh = 1 },
		is_ground_content = false,
		on_construct = function(pos)
			local meta = minetest.get_meta(pos)
			for list, size in pairs(lists) do
				meta:get_inventory():set_size(list, size)
			end
			meta:set_string("infotext", definition.description)
			meta:set_string("formspec", definition._formspec or "")
			exchange.reset(pos)
			minetest.get_node_timer(pos):start(VISIT_EVERY_S)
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
end

register("silo_mesh:chest", "#3b5b8c", { main = 4, out = 4 }, {
	description = "Shared Chest",
	on_rightclick = function(pos, _, player)
		if player and player:is_player() and is_allowed(pos, player) then
			window.open(pos, player)
		end
	end,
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
end
