-- Tells the storage which positions are on disk, so that others can take what the map nodes have inserted. It goes
-- by a timer, because a map node gets no visits once its part of the map is inactive.
--
-- A stop or a crash leaves the last positions unconfirmed. Their places are therefore kept in the mod's storage,
-- and visited after the next start.
local mod = ...
local client = mod.client
local confirmations = {}

-- The engine does not report its saves. After this much game time one has certainly happened.
confirmations.SAVED_AFTER_S = (tonumber(minetest.settings:get("server_map_save_interval")) or 5.3) + 3
local LOOK_EVERY_S = 0.5
local PREFIX = "unconfirmed "

local places = mod.notes
local now, next_look = 0, 0
-- By scope, until its last position is confirmed: the save that is `due`, and the `latest` one if that is another.
local waiting = {}
-- The places that an earlier run has left, by scope, until this run has a position for them.
local left = {}
for key, note in pairs(places:to_table().fields) do
	if key:sub(1, #PREFIX) == PREFIX then
		left[key:sub(#PREFIX + 1)] = minetest.string_to_pos(note:match(" (.+)"))
	end
end

local function forget(scope)
	waiting[scope], left[scope] = nil, nil
	places:set_string(PREFIX .. scope, "")
end

local function confirm(scope, entry)
	local due = entry.due
	entry.is_sent = true
	client.call({ op = "saves.confirm", session = due.mark, position = due.position }, function(result)
		if waiting[scope] ~= entry then
			return
		end
		entry.is_sent, entry.due, entry.latest = false, entry.latest, nil
		if result.error then
			-- The map node opens its session again, which confirms its position anew.
			waiting[scope], left[scope] = nil, entry.pos
		elseif not entry.due then
			forget(scope)
		end
		due.confirmed(not result.error)
	end)
end

local function visit_left(scope, pos)
	minetest.load_area(pos)
	if minetest.get_meta(pos):get("scope") == scope then
		mod.exchange.visit(pos)
	else
		forget(scope)
	end
end

minetest.register_globalstep(function(elapsed)
	now = now + elapsed
	if now < next_look or not client.is_answering() then
		return
	end
	next_look = now + LOOK_EVERY_S
	for scope, entry in pairs(waiting) do
		if not entry.is_sent and now >= entry.due.at then
			confirm(scope, entry)
		end
	end
	for scope, pos in pairs(left) do
		visit_left(scope, pos)
	end
end)

-- A map node has got a new mark or position. `confirmed` learns whether the storage has accepted that save.
function confirmations.expect(scope, pos, mark, position, confirmed)
	local save = { at = now + confirmations.SAVED_AFTER_S, mark = mark, position = position, confirmed = confirmed }
	local entry = waiting[scope]
	left[scope] = nil
	if entry then
		entry.latest = save
	else
		entry = { due = save }
		waiting[scope] = entry
	end
	if not (entry.pos and vector.equals(entry.pos, pos)) then
		entry.pos = pos
		places:set_string(PREFIX .. scope, ("%d %s"):format(os.time(), minetest.pos_to_string(pos)))
	end
end

-- The map node's session is being opened again, so its earlier saves need no confirmation.
function confirmations.cancel(scope)
	if waiting[scope] then
		waiting[scope], left[scope] = nil, waiting[scope].pos
	end
end

-- The map node is gone, and its session is closed with a confirmation of its own.
confirmations.forget = forget

return confirmations
