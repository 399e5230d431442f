-- Converts between item stacks and the items of the game API, keeping wear and metadata.
local items = {}

-- Metadata may hold any bytes, whereas JSON holds only Unicode text, and `$` begins a type in the API.
local function encode(bytes)
	return (bytes:gsub("[%z\1-\31$%%\127-\255]", function(byte)
		return ("%%%02X"):format(byte:byte())
	end))
end

local function decode(text)
	return (text:gsub("%%(%x%x)", function(hex)
		return string.char(tonumber(hex, 16))
	end))
end

local CHARACTERS = {
	"^[\32-\127]",
	"^[\194-\223][\128-\191]",
	"^\224[\160-\191][\128-\191]",
	"^[\225-\236\238\239][\128-\191][\128-\191]",
	"^\237[\128-\159][\128-\191]",
	"^\240[\144-\191][\128-\191][\128-\191]",
}

-- Returns the first characters of a text. It ends before a control character or bytes that are not UTF-8, for which
-- the node would refuse a whole request.
function items.cut(text, most_characters)
	local length = 0
	for _ = 1, most_characters do
		local character
		for _, pattern in ipairs(CHARACTERS) do
			character = character or text:match(pattern, length + 1)
		end
		if not character then
			break
		end
		length = length + #character
	end
	return text:sub(1, length)
end

-- The name that a search finds, without colours and translation marks. A name that is not UTF-8 has none.
local function searchable(description)
	local text = description:gsub("\27%b()", ""):gsub("\27.", ""):gsub("[%z\1-\31]", " ")
	return items.cut(text, #text) == text and text or nil
end

-- Returns the kind of a stack, or nil if it is empty or its name belongs to no mod.
function items.from_stack(stack)
	if not stack:get_name():find("^[%l%d_]+:[%w_]+$") then
		return nil
	end
	local fields = stack:get_meta():to_table().fields
	local components = {
		wear = stack:get_wear() > 0 and stack:get_wear() or nil,
		description = fields.description and searchable(fields.description),
	}
	for name, value in pairs(fields) do
		components.meta = components.meta or {}
		components.meta[encode(name)] = encode(value)
	end
	return { id = stack:get_name(), components = next(components) and components or nil }
end

-- Returns a text that is equal for items of one kind. ItemStack:to_string() is not, as it orders metadata
-- arbitrarily. An item under an alias is of the kind that the engine turns it into.
function items.identity(item)
	local components = item.components or {}
	local fields = {}
	for name, value in pairs(components.meta or {}) do
		fields[#fields + 1] = name .. "\t" .. value
	end
	table.sort(fields)
	local id = minetest.registered_aliases[item.id] or item.id
	return id .. "\n" .. (components.wear or 0) .. "\n" .. table.concat(fields, "\n")
end

-- Returns a stack of one such item.
function items.to_stack(item)
	local components = item.components or {}
	local stack = ItemStack({ name = item.id, count = 1, wear = components.wear })
	for name, value in pairs(components.meta or {}) do
		stack:get_meta():set_string(decode(name), decode(value))
	end
	return stack
end

local COMPONENT_TYPES = { wear = "number", description = "string", meta = "table" }

-- Whether this game can hold the item without changing it. It may be of a mod or a game that is not here.
function items.is_native(item)
	if item.bytes or item.incomplete or not minetest.registered_items[item.id] then
		return false
	end
	for name, value in pairs(item.components or {}) do
		if type(value) ~= COMPONENT_TYPES[name] then
			return false
		end
	end
	for name, value in pairs((item.components or {}).meta or {}) do
		if type(name) ~= "string" or type(value) ~= "string" then
			return false
		end
	end
	local copy = items.from_stack(items.to_stack(item))
	return copy ~= nil and items.identity(copy) == items.identity(item)
end

return items
