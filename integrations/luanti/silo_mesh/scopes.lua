-- Tells a node that was moved from a copy of it. Pistons and editors both reproduce the metadata, and only one node
-- may continue a session and pay out its account. A node counts as moved if one with exactly its session, position
-- and account has been removed, and no other has taken its place yet.
local mod = ...
local scopes = {}

-- A tool may keep a node as an item for a long time.
local REMOVALS_KEPT_S = 30 * 24 * 60 * 60

local removals = mod.notes
for scope, removal in pairs(removals:to_table().fields) do
	if os.time() - tonumber(removal:match("^%d+")) > REMOVALS_KEPT_S then
		removals:set_string(scope, "")
	end
end

-- The places where a node has been set and not looked at since. Metadata that turns up there was brought along.
local constructed = {}

local function keep(meta, name, value)
	meta:set_string(name, value)
	meta:mark_as_private(name)
end

-- A removal leaves the place out, because a tool reads the metadata before the removal brings that up to date.
local function contents_of(meta)
	return table.concat({ meta:get_string("mark"), meta:get_string("position"), meta:get_string("account") }, "\n")
end

-- Changes with everything that a copy could bring back.
function scopes.fingerprint(meta)
	return meta:get_string("place") .. "\n" .. contents_of(meta)
end

-- Whether the place that a node's metadata names holds no node of its scope.
local function has_left_its_place(meta)
	local place = minetest.string_to_pos(meta:get_string("place"))
	if not place then
		return false
	end
	minetest.load_area(place)
	return minetest.get_meta(place):get("scope") ~= meta:get("scope")
end

function scopes.begin_anew(pos, meta)
	keep(meta, "scope", mod.name .. ":" .. mod.random_id())
	keep(meta, "place", minetest.pos_to_string(pos))
	meta:set_string("mark", "")
	meta:set_string("position", "")
	return meta:get_string("scope")
end

-- Returns the scope of the node at a position. `known` gives the fingerprint that a scope's node had when this run
-- last changed it, if it has.
function scopes.identify(pos, meta, known)
	local here, mark = minetest.pos_to_string(pos), meta:get("mark")
	if mark and not meta:contains("scope") and mark:match(":world:(.+)$") == mod.name .. here then
		-- Version 0.2 used the position as the scope.
		keep(meta, "scope", mod.name .. here)
		keep(meta, "place", here)
		constructed[here] = nil
	end
	local scope, fingerprint = meta:get("scope"), scopes.fingerprint(meta)
	local removal = scope and removals:get(scope)
	local is_home = scope and not constructed[here] and meta:get("place") == here
		and (known(scope) or fingerprint) == fingerprint
	-- The engine saves the removals apart from the map, so after a crash a move may be known only to the map.
	local was_moved_earlier = scope and not constructed[here] and not known(scope) and has_left_its_place(meta)
	constructed[here] = nil
	if is_home or was_moved_earlier or removal and removal:match(" (.+)") == minetest.sha1(contents_of(meta)) then
		if removal or was_moved_earlier then
			scopes.forget(scope)
			keep(meta, "place", here)
		end
		return scope
	end
	if meta:contains("account") then
		minetest.log("action", ("[silo_mesh] %s is a copy, and leaves its account to the original"):format(here))
		meta:set_string("account", "")
	end
	return scopes.begin_anew(pos, meta)
end

function scopes.note_construction(pos)
	constructed[minetest.pos_to_string(pos)] = true
end

function scopes.note_removal(scope, meta)
	removals:set_string(scope, ("%d %s"):format(os.time(), minetest.sha1(contents_of(meta))))
end

function scopes.forget(scope)
	removals:set_string(scope, "")
end

return scopes
