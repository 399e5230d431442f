/**
 * The atomic steps of the Redis backend, in Lua. Numbers pass through as text, since Lua would write large ones with an exponent.
 * All keys of one call have one hash tag, so a cluster takes them.
 */
export interface RedisScript {
  readonly keys: number
  readonly text: string
}

/**
 * KEYS: positions, pieces and bytes of the replica. ARGV: replica, from, to, bytes, and optionally how to publish it: the command, the
 * channel, and what comes before the bytes. Gives 0 for a gap. A piece is the member `from-to` of a sorted set, by its end.
 * It replaces what `replacedBy` says.
 */
export const OFFER: RedisScript = {
  keys: 3,
  text: `
local from, to = tonumber(ARGV[2]), tonumber(ARGV[3])
local known = tonumber(redis.call('ZSCORE', KEYS[1], ARGV[1]) or '0')
if from > known then return 0 end
local own = ARGV[2] .. '-' .. ARGV[3]
for at, span in ipairs(redis.call('ZRANGEBYSCORE', KEYS[2], ARGV[2], '+inf')) do
  local first, last = string.match(span, '^(%d+)-(%d+)$')
  first, last = tonumber(first), tonumber(last)
  if span ~= own and from >= first and to <= last then
    -- Only when somebody has lowered or deleted the position.
    if to > known then redis.call('ZADD', KEYS[1], ARGV[3], ARGV[1]) end
    return 1
  end
  if last <= to and (at > 1 or first >= from) then
    redis.call('ZREM', KEYS[2], span)
    redis.call('HDEL', KEYS[3], span)
  end
end
redis.call('ZADD', KEYS[2], ARGV[3], own)
redis.call('HSET', KEYS[3], own, ARGV[4])
if to > known then redis.call('ZADD', KEYS[1], ARGV[3], ARGV[1]) end
if ARGV[5] then redis.call(ARGV[5], ARGV[6], ARGV[7] .. ARGV[4]) end
return 1`,
}

/** KEYS: pieces and bytes of the replica. ARGV: after, largest number of bytes. Gives spans and bytes in turns, without deleted ones. */
export const READ: RedisScript = {
  keys: 2,
  text: `
local found, bytes = {}, 0
local after = '(' .. ARGV[1]
local at = 0
while bytes < tonumber(ARGV[2]) do
  local spans = redis.call('ZRANGEBYSCORE', KEYS[1], after, '+inf', 'LIMIT', at, 64)
  for _, span in ipairs(spans) do
    if bytes >= tonumber(ARGV[2]) then break end
    local piece = redis.call('HGET', KEYS[2], span)
    if piece then
      found[#found + 1] = span
      found[#found + 1] = piece
      bytes = bytes + #piece
    end
  end
  if #spans < 64 then break end
  at = at + 64
end
return found`,
}

/** KEYS: positions, pieces and bytes of the replica. ARGV: replica. */
export const FORGET: RedisScript = {
  keys: 3,
  text: `
redis.call('ZREM', KEYS[1], ARGV[1])
redis.call('DEL', KEYS[2], KEYS[3])
return 1`,
}

/**
 * KEYS: the log's ends, the log. ARGV: after, commands. Gives how many it has stored. The log is a hash from index to
 * command.
 */
export const APPEND: RedisScript = {
  keys: 2,
  text: `
local last = redis.call('HGET', KEYS[1], 'last') or '0'
if last ~= '0' and last ~= ARGV[1] then return 0 end
local after = tonumber(ARGV[1])
for number = 2, #ARGV do
  redis.call('HSET', KEYS[2], string.format('%.0f', after + number - 1), ARGV[number])
end
if last == '0' then redis.call('HSET', KEYS[1], 'first', string.format('%.0f', after + 1)) end
redis.call('HSET', KEYS[1], 'last', string.format('%.0f', after + #ARGV - 1))
return #ARGV - 1`,
}

/** KEYS: as APPEND. ARGV: from, largest number of bytes. Gives first, last and the commands. */
export const READ_LOG: RedisScript = {
  keys: 2,
  text: `
local first = redis.call('HGET', KEYS[1], 'first') or '1'
local last = redis.call('HGET', KEYS[1], 'last') or '0'
local found, bytes = { first, last }, 0
local index = tonumber(ARGV[1])
if index < tonumber(first) then return found end
while index <= tonumber(last) and bytes < tonumber(ARGV[2]) do
  local command = redis.call('HGET', KEYS[2], string.format('%.0f', index))
  if not command then break end
  found[#found + 1] = command
  bytes = bytes + #command
  index = index + 1
end
return found`,
}

/** KEYS: as APPEND. ARGV: before. */
export const TRUNCATE: RedisScript = {
  keys: 2,
  text: `
local first = tonumber(redis.call('HGET', KEYS[1], 'first') or '1')
local last = tonumber(redis.call('HGET', KEYS[1], 'last') or '0')
local before = math.min(tonumber(ARGV[1]), last + 1)
for index = first, before - 1 do redis.call('HDEL', KEYS[2], string.format('%.0f', index)) end
if before > first then redis.call('HSET', KEYS[1], 'first', string.format('%.0f', before)) end
return 1`,
}

/**
 * KEYS: the format. ARGV: this program's version. Returns the stored version, after storing this one if there is none. A
 * Redis that refuses writes for now does not fail the call, and the next session stores the version.
 */
export const FORMAT: RedisScript = {
  keys: 1,
  text: `
local kind = redis.call('TYPE', KEYS[1]).ok
if kind == 'string' then return redis.call('GET', KEYS[1]) end
if kind ~= 'none' then return kind end
redis.pcall('SET', KEYS[1], ARGV[1])
return ARGV[1]`,
}

/** KEYS: a mailbox. ARGV: most messages that wait, life in ms, messages. What is beyond the bound is dropped. */
export const SEND: RedisScript = {
  keys: 1,
  text: `
for number = 3, #ARGV do redis.call('RPUSH', KEYS[1], ARGV[number]) end
redis.call('LTRIM', KEYS[1], 0, tonumber(ARGV[1]) - 1)
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return 1`,
}

/** KEYS: a mailbox. ARGV: most messages to take. */
export const RECEIVE: RedisScript = {
  keys: 1,
  text: `
local messages = redis.call('LRANGE', KEYS[1], 0, tonumber(ARGV[1]) - 1)
if #messages > 0 then redis.call('LTRIM', KEYS[1], #messages, -1) end
return messages`,
}
