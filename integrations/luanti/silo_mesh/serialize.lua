-- Writes what came from JSON as text that minetest.deserialize reads. The engine's own serializer is Lua code for
-- which the compiler cannot be turned off (see init.lua), and its compiled loops have crashed the server.
local function literal(value)
	if type(value) == "string" then
		return ("%q"):format(value)
	elseif type(value) == "number" then
		return ("%.17g"):format(value)
	elseif type(value) == "boolean" then
		return tostring(value)
	end
	local fields = {}
	for key, field in pairs(value) do
		fields[#fields + 1] = "[" .. literal(key) .. "]=" .. literal(field)
	end
	return "{" .. table.concat(fields, ",") .. "}"
end

return function(value)
	return "return " .. literal(value)
end
