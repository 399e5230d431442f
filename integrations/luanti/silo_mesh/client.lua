-- The connection to the node. The operations of a server step go out as one request, which is repeated with
-- the same number and bytes until it is answered, so that each of them takes effect once.
local mod, http, token = ...
local client = {}

local MOST_OPERATIONS = 1024
local MOST_BYTES = 2 * 1024 * 1024
local TIMEOUT_S = 60
local RETRY_S = 0.5

-- A request holds the writes, then the marks, then the rest. Marks at one place share a sync, and the node
-- takes no write after a reconciliation.
local writes, marks, reads = {}, {}, {}
local QUEUES = {
	insert = writes,
	take = writes,
	["checkpoints.begin"] = marks,
	["checkpoints.commit"] = marks,
}

local sequence
local is_sending = false
local trouble

local function report(problem)
	if problem ~= trouble then
		minetest.log(problem and "warning" or "action", "[silo_mesh] " .. (problem or "the node answers again"))
	end
	trouble = problem
end

-- Calls back with the answer, with nil and the error if the node has refused, or with nothing if the
-- request may or may not have arrived.
local function fetch(target, body, callback)
	local request = {
		url = mod.url .. target,
		method = body and "POST" or "GET",
		data = body,
		timeout = TIMEOUT_S,
		extra_headers = { "Authorization: Bearer " .. token, "Content-Type: application/json" },
	}
	http.fetch(request, function(response)
		local answer = response.succeeded and response.data:sub(1, 1) == "{" and minetest.parse_json(response.data)
		local failure = answer and answer.error
		if answer and response.code == 200 then
			report(nil)
			return callback(answer)
		end
		report(failure and failure.message or "no node answers at " .. mod.url)
		callback(nil, response.code < 500 and failure or nil)
	end)
end

local function escape(text)
	return (text:gsub("[^%w_.-]", function(character)
		return ("%%%02X"):format(character:byte())
	end))
end

local function finish(calls, results, failure)
	is_sending = false
	for index, call in ipairs(calls) do
		call.callback(results and results[index] or { error = failure })
	end
end

local function send(calls, operations, may_have_arrived)
	if not sequence then
		return fetch("/v1/client?name=" .. escape(mod.name), nil, function(answer)
			sequence = answer and answer.sequence
			minetest.after(answer and 0 or RETRY_S, send, calls, operations, false)
		end)
	end
	local body = ('{"client":"%s","sequence":%.0f,"operations":[%s]}'):format(mod.name, sequence + 1, operations)
	fetch("/v1/operations", body, function(answer, refusal)
		if answer then
			sequence = sequence + 1
			return finish(calls, answer.results)
		elseif not refusal then
			return minetest.after(RETRY_S, send, calls, operations, true)
		end
		sequence = nil
		if not may_have_arrived and refusal.code:find("^SEQUENCE_") then
			return send(calls, operations, false)
		end
		refusal.indeterminate = may_have_arrived
		finish(calls, nil, refusal)
	end)
end

minetest.register_globalstep(function()
	if is_sending then
		return
	end
	if trouble and not reads[1] then
		-- Nodes keep their items while the connection is in trouble, so something else has to notice its end.
		client.call({ op = "totals", storage = mod.storage })
	end
	local calls, texts, bytes = {}, {}, 0
	for _, queue in ipairs({ writes, marks, reads }) do
		while queue[1] and #calls < MOST_OPERATIONS and bytes < MOST_BYTES do
			local call = table.remove(queue, 1)
			calls[#calls + 1] = call
			texts[#texts + 1] = call.text
			bytes = bytes + #call.text
		end
	end
	if calls[1] then
		is_sending = true
		send(calls, table.concat(texts, ","), false)
	end
end)

-- Queues an operation. The callback gets its result, which has the field `error` if it has failed. Callers
-- wait for their results before they queue more, which bounds the queues while the node is away.
function client.call(operation, callback)
	table.insert(QUEUES[operation.op] or reads, {
		text = assert(minetest.write_json(operation)),
		callback = callback or function() end,
	})
end

-- Waits by long poll until the storage may have changed, and calls back with the cursor for the next wait.
function client.wait_for_change(cursor, callback)
	local target = "/v1/events?types=STORAGE_DEPOSIT,STORAGE_WITHDRAW&entityId=" .. escape(mod.storage)
	fetch(cursor and target .. "&cursor=" .. cursor or target, nil, function(answer)
		-- Without a cursor the next wait returns at once, so the windows are read again after any failure.
		minetest.after(RETRY_S, callback, answer and answer.cursor)
	end)
end

function client.is_answering()
	return trouble == nil
end

return client
