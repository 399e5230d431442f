-- The account of a map node: the items that it is owed, or owes. It is kept in the node's metadata, so the engine
-- saves it together with the inventory.
local mod = ...
local items = mod.items
local accounts = {}

function accounts.book(account, item, amount)
	local identity = items.identity(item)
	local count = (account[identity] and account[identity].count or 0) + amount
	account[identity] = count ~= 0 and { item = item, count = count } or nil
end

-- The entries are booked anew, because an alias may have changed their identities.
function accounts.read(meta)
	local account = {}
	for _, entry in pairs(minetest.deserialize(meta:get("account") or "return {}")) do
		accounts.book(account, entry.item, entry.count)
	end
	return account
end

function accounts.write(meta, account)
	meta:set_string("account", next(account) and mod.serialize(account) or "")
	meta:mark_as_private("account")
end

function accounts.is_owed_any(meta)
	for _, entry in pairs(accounts.read(meta)) do
		if entry.count > 0 then
			return true
		end
	end
	return false
end

-- How many of an item the inventory and the account hold together.
function accounts.held(meta, item)
	local identity = items.identity(item)
	local entry = accounts.read(meta)[identity]
	local count = entry and entry.count or 0
	for _, stacks in pairs(meta:get_inventory():get_lists()) do
		for _, stack in ipairs(stacks) do
			local stacked = items.from_stack(stack)
			if stacked and items.identity(stacked) == identity then
				count = count + stack:get_count()
			end
		end
	end
	return math.max(count, 0)
end

local function pay_out(inventory, list, account, item, count)
	local stack = items.to_stack(item)
	while count > 0 do
		local offered = math.min(count, stack:get_stack_max())
		stack:set_count(offered)
		local added = offered - inventory:add_item(list, stack):get_count()
		accounts.book(account, item, -added)
		count = added == offered and count - added or 0
	end
end

local function collect_debt(inventory, account, identity)
	for list, stacks in pairs(inventory:get_lists()) do
		for slot, stack in ipairs(stacks) do
			local item = account[identity] and items.from_stack(stack)
			if item and items.identity(item) == identity then
				accounts.book(account, item, stack:take_item(math.min(-account[identity].count, 65535)):get_count())
				inventory:set_stack(list, slot, stack)
			end
		end
	end
end

-- Moves what the node is owed into its inventory, as far as it fits. A debt, which is left when others have
-- taken a deposit that had to be undone, is collected from the next such items that the node holds.
function accounts.settle(meta)
	local inventory, account = meta:get_inventory(), accounts.read(meta)
	if not next(account) then
		return
	end
	local list = inventory:get_size("out") > 0 and "out" or "main"
	local entries = accounts.read(meta)
	-- Debts are collected first, because that makes space.
	for identity, entry in pairs(entries) do
		if entry.count < 0 then
			collect_debt(inventory, account, identity)
		end
	end
	for _, entry in pairs(entries) do
		pay_out(inventory, list, account, entry.item, entry.count)
	end
	accounts.write(meta, account)
end

return accounts
