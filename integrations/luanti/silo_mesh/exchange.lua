-- Moves items between a map node and a storage, so that a crash neither doubles nor loses any.
--
-- The engine saves a node's inventory and metadata atomically, but at a moment of its own choice. So each node has
-- a save session, and its metadata is valid after every server step. The metadata holds the session's mark, a
-- position, and an account. Offered items go from the inventory into the account, and the answers to an exchange
-- are booked in the same step in which their position is stored. When a node is first visited after a start, the
-- storage undoes whatever followed its position.
local mod = ...
local accounts, client, items, scopes = mod.accounts, mod.client, mod.items, mod.scopes
local confirmations = mod.confirmations
local exchange = {}

local SAVED_AFTER_S = confirmations.SAVED_AFTER_S
local MOST_WISHES = 8
local FORGET_AFTER_S = SAVED_AFTER_S + 60
local TAKE_TIMEOUT_MS = 500
-- The ledger keeps the lines of such actors apart, so that they cannot crowd out those of players.
local MACHINE = "machine:"
-- After these a save can never be reconciled.
local FINAL_ERRORS = { SAVE_UNVERIFIABLE = true, SAVE_OWNER_RETIRED = true, SAVE_DAMAGED = true }

local now = 0
-- What this run knows about each node that it has visited lately, by its scope. A state follows a node that is moved.
local states = {}

local next_sweep = 0
minetest.register_globalstep(function(elapsed)
	now = now + elapsed
	if now < next_sweep then
		return
	end
	next_sweep = now + FORGET_AFTER_S
	for scope, state in pairs(states) do
		if not state.is_busy and now > math.max(state.visited_at, state.saved_at) + FORGET_AFTER_S then
			states[scope] = nil
		end
	end
end)

local function known_fingerprint(scope)
	return states[scope] and states[scope].fingerprint
end

local function state_of(pos, meta)
	local scope = scopes.identify(pos, meta, known_fingerprint)
	local state = states[scope]
		or {
			scope = scope,
			is_open = false,
			is_ready = false,
			is_busy = false,
			wishes = {},
			-- When the newest mark and position will be on disk.
			saved_at = 0,
		}
	states[scope] = state
	state.pos, state.visited_at, state.fingerprint = vector.new(pos), now, scopes.fingerprint(meta)
	return state
end

-- Leaves an answer for the node's next visit, which is now unless the node has been moved or removed.
local function answer(state, booking)
	state.is_busy, state.booking = false, booking
	minetest.load_area(state.pos)
	if minetest.get_item_group(minetest.get_node(state.pos).name, "silo_mesh") > 0 then
		exchange.book(state.pos)
	end
end

local function store(state, meta, mark, position, changes)
	local account = accounts.read(meta)
	for _, change in ipairs(changes) do
		accounts.book(account, change.item, tonumber(change.amount))
	end
	accounts.write(meta, account)
	meta:set_string("mark", mark)
	meta:set_string("position", ("%.0f"):format(position))
	meta:mark_as_private({ "mark", "position" })
	state.saved_at = now + SAVED_AFTER_S
	-- A new node may move items only once it is on disk, since a crash could otherwise take it out of the world,
	-- and nothing would be undone.
	confirmations.expect(state.scope, state.pos, mark, position, function(is_accepted)
		state.is_ready = state.is_ready or is_accepted
		state.is_open = state.is_open and is_accepted
	end)
	accounts.settle(meta)
end

local function begin_anew(state, meta, reason)
	minetest.log("error", ("[silo_mesh] %s begins anew, and its last items may be doubled or lost: %s")
		:format(minetest.pos_to_string(state.pos), reason))
	scopes.begin_anew(state.pos, meta)
end

-- The storage takes no more from an outdated save than that holds, so it asks for a count.
local function count_held(meta, counted)
	local held = {}
	for index, item in ipairs(counted) do
		held[index] = { key = item.key, amount = item.incomplete and 0 or accounts.held(meta, item) }
	end
	return held
end

-- All chests get the same refusal in each answer, so it is logged only when it changes.
local last_refusal
local function note_refusal(message)
	if message and message ~= last_refusal then
		minetest.log("warning", "[silo_mesh] no chest can be opened: " .. message)
	end
	last_refusal = message
end

local function open(state, meta, counted)
	local mark = meta:get("mark")
	-- Opening it here would end the session of the world that this one was copied from.
	if mark and not mark:find("mark1:" .. client.server_id() .. ":", 1, true) then
		return begin_anew(state, meta, "it was last used with another node")
	end
	state.is_busy = true
	confirmations.cancel(state.scope)
	local opening = {
		op = "saves.open",
		scope = { world = state.scope },
		mark = mark,
		position = mark and tonumber(meta:get_string("position")),
		number = mark and meta:get("number"),
		held = counted and count_held(meta, counted),
	}
	client.call(opening, function(result)
		answer(state, function(present)
			if result.pending then
				if result.problem then
					note_refusal(result.problem)
				end
				open(state, present, result.count)
			elseif result.mark then
				note_refusal(nil)
				for _, correction in ipairs(result.corrections) do
					minetest.log("action", ("[silo_mesh] %s is corrected by %s %s"):format(
						minetest.pos_to_string(state.pos), correction.amount, correction.item.id))
				end
				state.is_open, state.is_ready = true, result.ready
				present:set_string("number", result.number or "")
				present:mark_as_private("number")
				store(state, present, result.mark, result.position, result.corrections)
			elseif FINAL_ERRORS[result.error.code] then
				begin_anew(state, present, result.error.message)
			end
		end)
	end)
end

local function explain(player_name, amount, reason)
	minetest.chat_send_player(player_name, ("The chest took out %s: %s."):format(amount, reason))
end

-- A click asks for a whole stack, so getting the last few items needs no explanation.
local function explain_short_take(move, result)
	local why = result.shortfall or result.error
	local is_rest = why and why.reason == "storage-lacks" and result.amount ~= "0"
	if move.op == "take" and why and not is_rest and not move.by:find(MACHINE, 1, true) then
		explain(move.by, result.amount or 0, why.message)
	end
end

local function send_moves(state, meta, moves)
	local mark, position = meta:get("mark"), tonumber(meta:get("position"))
	local changes, unanswered, is_in_doubt = {}, #moves, false
	local function book(present)
		-- Opening the session again undoes the whole exchange.
		state.is_open = state.is_open and not is_in_doubt
		if state.is_open then
			store(state, present, mark, position, changes)
		end
	end
	state.is_busy = true
	for _, move in ipairs(moves) do
		move.storage, move.session = exchange.storage_of(meta), mark
		client.call(move, function(result)
			if result.error then
				is_in_doubt = is_in_doubt or result.error.indeterminate or result.error.code == "SCOPE_CLOSED"
			else
				position = math.max(position, result.position or 0)
				table.insert(changes, { item = move.item, amount = (move.op == "take" and 1 or -1) * result.amount })
			end
			explain_short_take(move, result)
			unanswered = unanswered - 1
			if unanswered == 0 then
				answer(state, book)
			end
		end)
	end
end

local function take_of(item, by)
	local amount = items.to_stack(item):get_stack_max()
	return { op = "take", item = item, amount = amount, by = by, timeoutMs = TAKE_TIMEOUT_MS }
end

local function start_exchange(state, meta)
	local inventory, account, moves = meta:get_inventory(), accounts.read(meta), {}
	local machine = MACHINE .. minetest.pos_to_string(state.pos)
	local filler = not state.is_filled_by_hand and machine or nil
	local refill = minetest.deserialize(meta:get("refill") or "return nil")
	if refill and not state.wishes[1] and inventory:is_empty("out") and items.is_native(refill) then
		state.wishes[1] = take_of(refill, machine)
		-- Each block has its own session, within which this name is unique even if the block is moved.
		state.wishes[1].machine = "refill"
	end
	for slot, stack in ipairs(inventory:get_list("main")) do
		local item = items.from_stack(stack)
		if item then
			accounts.book(account, item, stack:get_count())
			inventory:set_stack("main", slot, "")
			table.insert(moves, { op = "insert", item = item, amount = stack:get_count(), by = filler })
		end
	end
	for _, wish in ipairs(state.wishes) do
		table.insert(moves, wish)
	end
	state.wishes, state.is_filled_by_hand = {}, false
	if moves[1] then
		accounts.write(meta, account)
		send_moves(state, meta, moves)
	end
end

-- The storage that a node opens, or nil for a player's chest that has no owner.
function exchange.storage_of(meta)
	if not meta:contains("is_personal") then
		return mod.storage
	end
	return meta:contains("owner") and mod.storage .. ":" .. meta:get_string("owner") or nil
end

-- Books the answer that waits for a node, if there is one, and returns its state.
function exchange.book(pos)
	local meta = minetest.get_meta(pos)
	local state = state_of(pos, meta)
	local booking = state.booking
	if booking then
		state.booking = nil
		booking(meta)
		state.fingerprint = scopes.fingerprint(meta)
	end
	return state
end

-- Does whatever is due at a node: the list "main" goes into the storage, and wishes come out of it.
function exchange.visit(pos)
	exchange.book(pos)
	local meta = minetest.get_meta(pos)
	local state = state_of(pos, meta)
	if state.is_busy or not exchange.storage_of(meta) then
		return
	end
	if state.is_open then
		accounts.settle(meta)
		if state.is_ready and client.is_answering() then
			start_exchange(state, meta)
		end
	elseif now >= state.saved_at and client.is_answering() then
		-- Opening a save gives up the earlier ones, so it has to be the one on disk.
		open(state, meta)
	end
	state.fingerprint = scopes.fingerprint(meta)
end

-- Asks for up to one stack of an item for the node's list "out".
function exchange.wish(pos, item, player_name)
	local meta = minetest.get_meta(pos)
	local state = state_of(pos, meta)
	if not meta:get_inventory():room_for_item("out", items.to_stack(item)) then
		explain(player_name, 0, "it has no space for more")
	elseif #state.wishes < MOST_WISHES then
		table.insert(state.wishes, take_of(item, player_name))
		exchange.visit(pos)
	end
end

-- Tubes and hoppers act as fake players, or as nobody.
function exchange.filled(pos, player)
	if player and player:is_player() and not player.is_fake_player then
		state_of(pos, minetest.get_meta(pos)).is_filled_by_hand = true
	end
end

function exchange.is_ready(pos)
	local state = state_of(pos, minetest.get_meta(pos))
	return state.is_open and state.is_ready and client.is_answering()
end

-- Whether the node can be dug without an item or an undo being lost.
function exchange.is_empty(pos)
	local state, meta = exchange.book(pos), minetest.get_meta(pos)
	if meta:contains("mark") and (state.is_busy or not state.is_open) or accounts.is_owed_any(meta) then
		return false
	end
	return meta:get_inventory():is_empty("main") and meta:get_inventory():is_empty("out")
end

-- The node is being removed, perhaps in order to be placed elsewhere.
function exchange.removing(pos)
	local meta = minetest.get_meta(pos)
	local scope = state_of(pos, meta).scope
	if meta:contains("mark") then
		scopes.note_removal(scope, meta)
	end
end

-- The node is gone for good. Its session is closed once a crash can no longer bring the node back.
function exchange.dug(fields)
	if fields.scope and fields.mark and fields.position then
		scopes.forget(fields.scope)
		confirmations.forget(fields.scope)
		local closing = { op = "saves.confirm", session = fields.mark, position = tonumber(fields.position), closed = true }
		minetest.after(SAVED_AFTER_S, client.call, closing)
	end
end

return exchange
