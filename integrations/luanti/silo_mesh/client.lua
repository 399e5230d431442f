-- The connection to the node. The operations of a server step go out as one request, which is repeated with
-- the same number and bytes until it is answered, so that each of them takes effect once.
local mod, http, read_token = ...
local client = {}

local MOST_OPERATIONS = 1024
local MOST_BYTES = 2 * 1024 * 1024
local TIMEOUT_S = 60
local RETRY_S = 0.5
-- A take that has to wait longer is deferred, so that it holds up no other map node.
local DEFER_AFTER_MS = 20

-- The waiting calls have the keys from `first` to `last`, so that neither end has to move the others.
local queue, first, last = {}, 1, 0
local token = read_token()
-- The node lets only the newest instance of a name write.
local instance = mod.random_id()
-- Known once this instance has claimed its name.
local server_id
local sequence
local is_fenced = false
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
			report(is_fenced and trouble or nil)
			return callback(answer)
		end
		if response.code == 401 then
			-- The operator may have replaced the token.
			token = read_token() or token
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
	local deferred = {}
	for index, call in ipairs(calls) do
		local result = results and results[index] or { error = failure }
		if result.deferred then
			deferred[#deferred + 1] = call
		else
			call.callback(result)
		end
	end
	first = first - #deferred
	for index, call in ipairs(deferred) do
		queue[first + index - 1] = call
	end
end

local function greet(callback)
	local function greeted(answer)
		if answer then
			sequence, server_id = answer.sequence, answer.serverId
			return callback()
		end
		minetest.after(RETRY_S, greet, callback)
	end
	if server_id then
		fetch("/v1/client?name=" .. escape(mod.name), nil, greeted)
	else
		fetch("/v1/client", minetest.write_json({ name = mod.name, instance = instance }), greeted)
	end
end

local function send(calls, operations, may_have_arrived)
	if not sequence then
		return greet(function() send(calls, operations, false) end)
	end
	local body = ('{"client":"%s","instance":"%s","sequence":%.0f,"deferAfterMs":%d,"operations":[%s]}')
		:format(mod.name, instance, sequence + 1, DEFER_AFTER_MS, operations)
	fetch("/v1/operations", body, function(answer, refusal)
		if answer then
			sequence = sequence + 1
			return finish(calls, answer.results)
		elseif not refusal or refusal.code == "UNAUTHENTICATED" then
			return minetest.after(RETRY_S, send, calls, operations, may_have_arrived or not refusal)
		end
		sequence, is_fenced = nil, refusal.code == "INSTANCE_FENCED"
		if not may_have_arrived and refusal.code:find("^SEQUENCE_") then
			return send(calls, operations, false)
		end
		refusal.indeterminate = may_have_arrived
		finish(calls, nil, refusal)
	end)
end

minetest.register_globalstep(function()
	if is_sending or is_fenced then
		return
	end
	if not client.is_answering() and not queue[first] then
		-- Nodes keep their items until the connection works, so something else has to find that out.
		client.call({ op = "totals", storage = mod.storage })
	end
	local calls, texts, bytes = {}, {}, 0
	while queue[first] and #calls < MOST_OPERATIONS and bytes < MOST_BYTES do
		local call = queue[first]
		queue[first], first = nil, first + 1
		calls[#calls + 1] = call
		texts[#texts + 1] = call.text
		bytes = bytes + #call.text
	end
	if calls[1] then
		is_sending = true
		send(calls, table.concat(texts, ","), false)
	end
end)

-- Queues an operation. The callback gets its result, which has the field `error` if it has failed. Callers
-- wait for their results before they queue more, which bounds the queue while the node is away.
function client.call(operation, callback)
	local text = assert(minetest.write_json(operation))
	last = last + 1
	queue[last] = { text = text, callback = callback or function() end }
end

-- Waits by long poll until the shared storage may have changed, and calls back with the cursor for the next wait.
function client.wait_for_change(cursor, callback)
	local target = "/v1/events?types=STORAGE_DEPOSIT,STORAGE_WITHDRAW&entityId=" .. escape(mod.storage)
	fetch(cursor and target .. "&cursor=" .. cursor or target, nil, function(answer)
		-- Without a cursor the next wait returns at once, so the windows are read again after any failure.
		minetest.after(RETRY_S, callback, answer and answer.cursor)
	end)
end

function client.is_answering()
	return server_id ~= nil and trouble == nil and not is_fenced
end

function client.server_id()
	return server_id
end

return client
