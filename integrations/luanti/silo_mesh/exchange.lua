-- Moves items between a map node and the storage, so that a crash neither doubles nor loses any.
--
-- The engine saves a node's inventory and metadata atomically, but at a moment of its own choice. So each node
-- is a checkpoint scope, and its metadata is valid after every server step. The metadata holds a mark, and an
-- account of the items that the node is owed. Offered items go from the inventory into the account. The answers
-- to an exchange are booked in the same step in which the mark that follows them is stored. When a node is
-- first visited after a start, the storage undoes whatever followed its mark.
local mod = ...
local client, items = mod.client, mod.items
local exchange = {}

-- The engine does not report its saves. After this much game time one has certainly happened.
local SAVED_AFTER_S = (tonumber(minetest.settings:get("server_map_save_interval")) or 5.3) + 3
-- The storage keeps 16 marks of a scope, and any uncommitted one may be the one on disk.
local MOST_UNCOMMITTED = 14
local MOST_WISHES = 8
local FORGET_AFTER_S = SAVED_AFTER_S + 60
local TAKE_TIMEOUT_MS = 500

local now = 0
-- What this run knows about each node that it has visited lately, by the hash of its position.
local states = {}

local next_sweep = 0
minetest.register_globalstep(function(elapsed)
	now = now + elapsed
	if now < next_sweep then
		return
	end
	next_sweep = now + FORGET_AFTER_S
	for hash, state in pairs(states) do
		if not state.is_busy and now > math.max(state.visited_at, state.saved_at) + FORGET_AFTER_S then
			states[hash] = nil
		end
	end
end)

local function state_of(pos)
	local hash = minetest.hash_node_position(pos)
	states[hash] = states[hash]
		or {
			pos = vector.new(pos),
			scope = { world = mod.name .. minetest.pos_to_string(pos) },
			is_reconciled = false,
			is_busy = false,
			-- The marks that may not be on disk yet, oldest first.
			uncommitted = {},
			wishes = {},
			visited_at = now,
			-- When the newest mark will be on disk, and when the first one will.
			saved_at = 0,
			usable_at = 0,
		}
	return states[hash]
end

local function read_account(meta)
	return minetest.deserialize(meta:get("account") or "return {}")
end

local function write_account(meta, account)
	meta:set_string("account", next(account) and minetest.serialize(account) or "")
	meta:mark_as_private("account")
end

local function book(account, item, amount)
	local identity = items.identity(item)
	local count = (account[identity] and account[identity].count or 0) + amount
	account[identity] = count ~= 0 and { item = item, count = count } or nil
end

local function pay_out(inventory, list, account, item, count)
	local stack = items.to_stack(item)
	while count > 0 do
		local offered = math.min(count, stack:get_stack_max())
		stack:set_count(offered)
		local added = offered - inventory:add_item(list, stack):get_count()
		book(account, item, -added)
		count = added == offered and count - added or 0
	end
end

local function collect_debt(inventory, account, identity)
	for list, stacks in pairs(inventory:get_lists()) do
		for slot, stack in ipairs(stacks) do
			local item = account[identity] and items.from_stack(stack)
			if item and items.identity(item) == identity then
				book(account, item, stack:take_item(math.min(-account[identity].count, 65535)):get_count())
				inventory:set_stack(list, slot, stack)
			end
		end
	end
end

-- Moves what the node is owed into its inventory, as far as it fits. A debt, which is left when others have
-- taken a deposit that had to be undone, is collected from the next such items that the node holds.
local function settle(meta)
	local inventory, account = meta:get_inventory(), read_account(meta)
	if not next(account) then
		return
	end
	local list = inventory:get_size("out") > 0 and "out" or "main"
	for identity, entry in pairs(read_account(meta)) do
		if entry.count > 0 then
			pay_out(inventory, list, account, entry.item, entry.count)
		else
			collect_debt(inventory, account, identity)
		end
	end
	write_account(meta, account)
end

-- Asks for a mark, and stores it together with the bookings that the earlier answers have left in `changes`.
local function conclude(state, changes)
	client.call({ op = "checkpoints.begin", scope = state.scope }, function(result)
		state.is_busy = false
		minetest.load_area(state.pos)
		local is_there = states[minetest.hash_node_position(state.pos)] == state
			and minetest.get_item_group(minetest.get_node(state.pos).name, "silo_mesh") > 0
		-- Without the new mark, the next visit has the storage undo this exchange.
		state.is_reconciled = is_there and not result.error and not changes.is_in_doubt
		if not state.is_reconciled then
			return
		end
		local meta = minetest.get_meta(state.pos)
		local account = read_account(meta)
		for _, change in ipairs(changes) do
			book(account, change.item, change.amount)
		end
		write_account(meta, account)
		meta:set_string("mark", result.mark)
		meta:mark_as_private("mark")
		state.saved_at = now + SAVED_AFTER_S
		table.insert(state.uncommitted, { mark = result.mark, saved_at = state.saved_at })
		if changes.is_first then
			-- A crash could still take the node, or its mark, out of the world, and nothing would be undone.
			state.usable_at = state.saved_at
		end
		settle(meta)
	end)
end

local function reconcile(state, mark)
	if not mark then
		return conclude(state, { is_first = true })
	end
	client.call({ op = "checkpoints.reconcile", scope = state.scope, mark = mark }, function(result)
		local place = minetest.pos_to_string(state.pos)
		if not result.error then
			local changes = {}
			for _, correction in ipairs(result.corrections) do
				minetest.log("action", ("[silo_mesh] %s is corrected by %s %s"):format(
					place, correction.amount, correction.item.id))
				table.insert(changes, { item = correction.item, amount = tonumber(correction.amount) })
			end
			state.uncommitted = {}
			conclude(state, changes)
		elseif result.error.code:find("^CHECKPOINT_") then
			minetest.log("error", ("[silo_mesh] %s begins anew, and its last items may be doubled or lost: %s")
				:format(place, result.error.message))
			conclude(state, { is_first = true })
		else
			state.is_busy = false
		end
	end)
end

local function commit_saved(state)
	local saved
	while state.uncommitted[1] and state.uncommitted[1].saved_at < now do
		saved = table.remove(state.uncommitted, 1)
	end
	if saved then
		client.call({ op = "checkpoints.commit", mark = saved.mark })
	end
end

local function move(state, changes, operation, sign)
	operation.storage, operation.scope = mod.storage, state.scope
	client.call(operation, function(result)
		if not result.error then
			table.insert(changes, { item = operation.item, amount = sign * tonumber(result.amount) })
		elseif result.error.indeterminate then
			changes.is_in_doubt = true
		end
	end)
end

local function start_exchange(state, meta)
	local inventory, account, changes = meta:get_inventory(), read_account(meta), {}
	for slot, stack in ipairs(inventory:get_list("main")) do
		local item = items.from_stack(stack)
		if item then
			state.is_busy = true
			book(account, item, stack:get_count())
			inventory:set_stack("main", slot, "")
			move(state, changes, { op = "insert", item = item, amount = stack:get_count() }, -1)
		end
	end
	for _, wish in ipairs(state.wishes) do
		state.is_busy = true
		move(state, changes, wish, 1)
	end
	state.wishes = {}
	if state.is_busy then
		write_account(meta, account)
		conclude(state, changes)
	end
end

-- Does whatever is due at a node: the list "main" goes into the storage, and wishes come out of it.
function exchange.visit(pos)
	local state, meta = state_of(pos), minetest.get_meta(pos)
	state.visited_at = now
	if state.is_busy then
		return
	end
	if not state.is_reconciled then
		-- Reconciling discards the marks before this one, so it has to be the one on disk.
		if now >= state.saved_at then
			state.is_busy = true
			reconcile(state, meta:get("mark"))
		end
		return
	end
	commit_saved(state)
	settle(meta)
	if now >= state.usable_at and #state.uncommitted < MOST_UNCOMMITTED and client.is_answering() then
		start_exchange(state, meta)
	end
end

-- Asks for up to one stack of an item for the node's list "out".
function exchange.wish(pos, item, player_name)
	local state, stack = state_of(pos), items.to_stack(item)
	if #state.wishes < MOST_WISHES and minetest.get_meta(pos):get_inventory():room_for_item("out", stack) then
		table.insert(state.wishes, {
			op = "take",
			item = item,
			amount = stack:get_stack_max(),
			by = player_name,
			timeoutMs = TAKE_TIMEOUT_MS,
		})
		exchange.visit(pos)
	end
end

function exchange.is_ready(pos)
	local state = state_of(pos)
	return state.is_reconciled and now >= state.usable_at and client.is_answering()
end

-- Whether the node can be removed without an item or an undo being lost.
function exchange.is_empty(pos)
	local state, meta = state_of(pos), minetest.get_meta(pos)
	if meta:contains("mark") and (state.is_busy or not state.is_reconciled) then
		return false
	end
	for _, entry in pairs(read_account(meta)) do
		if entry.count > 0 then
			return false
		end
	end
	return meta:get_inventory():is_empty("main") and meta:get_inventory():is_empty("out")
end

-- Forgets the node that stood here before.
function exchange.reset(pos)
	states[minetest.hash_node_position(pos)] = nil
end

return exchange
