-- The chest's formspec: a page of the storage with a search, which follows the changes of all servers.
local mod = ...
local client, exchange, items = mod.client, mod.exchange, mod.items
local escape = minetest.formspec_escape
local window = {}

local FORM = "silo_mesh:chest"
local COLUMNS, ROWS = 8, 4
local REACH = 12
local LONGEST_SEARCH = 64
local ASK_STANDING_S = 1
-- A chest that is empty, or whose items are out of reach, would otherwise look like a loss.
local STANDINGS = { loading = "Loading...", refused = "Server refused" }

-- The open windows, by the name of their player.
local viewers = {}
local is_watching = false
local standing
local is_asking = false

local function shorten(quantity)
	local count = tonumber(quantity)
	if count >= 1e10 then
		return ("%.0e"):format(count)
	elseif count >= 1e7 then
		return math.floor(count / 1e6) .. "M"
	end
	return count >= 1e4 and math.floor(count / 1e3) .. "k" or quantity
end

-- A button is named after its item, so a click that crosses a refresh never takes another kind.
local function button_of(item)
	return "take_" .. minetest.sha1(item.key):sub(1, 16)
end

local function draw_entry(index, entry)
	local is_native = items.is_native(entry.item)
	local stack = is_native and items.to_stack(entry.item) or ItemStack("unknown")
	local name = is_native and stack:get_description() or entry.item.id .. " (not of this game)"
	local wear = stack:get_wear() > 0 and (", %d%% worn"):format(math.ceil(stack:get_wear() / 655.35)) or ""
	local button = button_of(entry.item)
	return ("item_image_button[%.2f,%.2f;1.1,1.1;%s;%s;%s]tooltip[%s;%s]"):format(
		0.45 + (index - 1) % COLUMNS * 1.25, 1.35 + math.floor((index - 1) / COLUMNS) * 1.2,
		escape(stack:get_name()), button, shorten(entry.quantity),
		button, escape(name .. "\n" .. entry.quantity .. wear))
end

-- A chest that refills gives hoppers and tubes something to draw.
local function draw_refill(viewer)
	local item = minetest.deserialize(minetest.get_meta(viewer.pos):get("refill") or "return nil")
	local label = item and "Refill with " .. items.to_stack(item):get_short_description() or "Refill with next pick"
	return ("checkbox[7.2,6.4;refill;%s;%s]"):format(escape(label), tostring(item ~= nil or viewer.picks_refill == true))
end

local function draw(viewer)
	local page, pos = viewer.page, viewer.pos
	local inventory = ("nodemeta:%d,%d,%d"):format(pos.x, pos.y, pos.z)
	local shown = ("%d-%d of %d"):format(math.min(page.offset + 1, page.total), page.offset + #page.entries, page.total)
	local parts = {
		"formspec_version[4]size[10.75,13.3]",
		("field[0.5,0.35;4,0.8;search;;%s]field_close_on_enter[search;false]"):format(escape(viewer.search)),
		"button[4.6,0.35;1.5,0.8;find;Search]",
		("label[6.3,0.75;%s]"):format(STANDINGS[standing] or exchange.is_ready(pos) and shown or "Connecting..."),
		page.previous and "button[8.55,0.35;0.8,0.8;previous;<]" or "",
		page.next and "button[9.45,0.35;0.8,0.8;next;>]" or "",
		("label[0.5,6.4;Put in]list[%s;main;0.5,6.7;4,1]"):format(inventory),
		("label[5.5,6.4;Taken out]list[%s;out;5.5,6.7;4,1]"):format(inventory),
		draw_refill(viewer),
		"list[current_player;main;0.5,8.1;8,4]",
		("listring[%s;out]listring[current_player;main]listring[%s;main]listring[current_player;main]")
			:format(inventory, inventory),
	}
	for index, entry in ipairs(page.entries) do
		parts[#parts + 1] = draw_entry(index, entry)
	end
	return table.concat(parts)
end

-- Showing a formspec again discards what the player is typing, so an unchanged one is not sent.
local function show(viewer)
	local formspec = draw(viewer)
	if viewers[viewer.name] == viewer and formspec ~= viewer.formspec then
		viewer.formspec = formspec
		minetest.show_formspec(viewer.name, FORM, formspec)
	end
end

local function load_page(viewer)
	viewer.is_stale = viewer.is_loading
	if viewer.is_loading then
		return
	end
	viewer.is_loading = true
	local query = {
		op = "list",
		storage = viewer.storage,
		search = viewer.search ~= "" and viewer.search or nil,
		limit = COLUMNS * ROWS,
		after = viewer.after,
		before = viewer.before,
	}
	client.call(query, function(page)
		viewer.is_loading = false
		if not page.error then
			viewer.page = page
			if not page.entries[1] and (viewer.after or viewer.before) then
				viewer.after, viewer.before, viewer.is_stale = nil, nil, true
			end
		end
		-- A node that has never loaded refuses the page, and the label says why.
		show(viewer)
		if viewer.is_stale and viewers[viewer.name] == viewer then
			load_page(viewer)
		end
	end)
end

-- No event tells of a change, so a node that is not ready is asked for as long as a window is open.
local function ask_standing()
	if is_asking or not next(viewers) then
		return
	end
	is_asking = true
	client.call({ op = "standing" }, function(result)
		is_asking = false
		if result.standing ~= standing then
			standing = result.standing
			for _, viewer in pairs(viewers) do
				load_page(viewer)
			end
		end
		if standing and standing ~= "ready" then
			is_asking = true
			minetest.after(ASK_STANDING_S, function()
				is_asking = false
				ask_standing()
			end)
		end
	end)
end

local function watch(cursor)
	is_watching = next(viewers) ~= nil
	if is_watching then
		for _, viewer in pairs(viewers) do
			load_page(viewer)
		end
		client.wait_for_change(cursor, watch)
	end
end

function window.open(pos, player)
	local name = player:get_player_name()
	local viewer = {
		name = name,
		pos = pos,
		storage = exchange.storage_of(minetest.get_meta(pos)),
		search = "",
		page = { entries = {}, offset = 0, total = 0 },
	}
	viewers[name] = viewer
	show(viewer)
	ask_standing()
	if is_watching then
		load_page(viewer)
	else
		watch(nil)
	end
end

-- Updates the status line in the windows of a chest. A player's storage is read again too, because the engine makes
-- too few requests at once for a long poll each.
function window.redraw(pos)
	for _, viewer in pairs(viewers) do
		if vector.equals(viewer.pos, pos) then
			show(viewer)
			if viewer.storage ~= mod.storage then
				load_page(viewer)
			end
		end
	end
end

local function may_use(viewer, player)
	return minetest.get_item_group(minetest.get_node(viewer.pos).name, "silo_mesh_chest") > 0
		and exchange.storage_of(minetest.get_meta(viewer.pos)) == viewer.storage
		and vector.distance(player:get_pos(), viewer.pos) <= REACH
		and not minetest.is_protected(viewer.pos, viewer.name)
end

minetest.register_on_player_receive_fields(function(player, form, fields)
	local viewer = viewers[player:get_player_name()]
	if form ~= FORM or not viewer then
		return false
	end
	if fields.quit or not may_use(viewer, player) then
		viewers[viewer.name] = nil
		minetest.close_formspec(viewer.name, FORM)
	elseif fields.find or fields.key_enter_field then
		viewer.search, viewer.after, viewer.before = items.cut(fields.search or "", LONGEST_SEARCH), nil, nil
		load_page(viewer)
	elseif fields.refill then
		viewer.picks_refill = fields.refill == "true"
		minetest.get_meta(viewer.pos):set_string("refill", "")
		show(viewer)
	elseif fields.next or fields.previous then
		viewer.after = fields.next and viewer.page.next
		viewer.before = not fields.next and viewer.page.previous or nil
		load_page(viewer)
	else
		for _, entry in ipairs(viewer.page.entries) do
			if fields[button_of(entry.item)] and items.is_native(entry.item) then
				if viewer.picks_refill then
					viewer.picks_refill = false
					minetest.get_meta(viewer.pos):set_string("refill", mod.serialize(entry.item))
				end
				exchange.wish(viewer.pos, entry.item, viewer.name)
			end
		end
	end
	return true
end)

local function close(player)
	viewers[player:get_player_name()] = nil
end

minetest.register_on_leaveplayer(close)
minetest.register_on_dieplayer(close)

return window
