-- Luanti grants HTTP only to the top level of init.lua, and the handle must not leak to other mods.
local http = minetest.request_http_api()
if not http then
	error("silo_mesh needs HTTP: add `secure.http_mods = silo_mesh` to minetest.conf", 0)
end

local function setting(name, default)
	return minetest.settings:get("silo_mesh." .. name) or default
end

-- Mod security lets a mod read files only in the world and in the mods.
local token_path = minetest.get_worldpath() .. "/game-api.token"
local function read_token()
	local file = io.open(token_path)
	local token = file and (file:read("*a"):match("[!-~]+") or "")
	return file and file:close() and token
end

if not read_token() then
	error("silo_mesh needs the node's token: start it with --game-api-token-file " .. token_path, 0)
end

local mod = {
	url = setting("url", "http://127.0.0.1:7420"):gsub("/+$", ""),
	storage = setting("storage", "vault"),
	name = setting("client", "luanti"),
	-- Each value begins with the time at which it was written, and scopes.lua removes the old ones.
	notes = minetest.get_mod_storage(),
}

-- The ids have to differ between starts and between games, and need not be secret.
local ids_made = 0
function mod.random_id()
	ids_made = ids_made + 1
	return minetest.sha1(table.concat({ token_path, os.time(), minetest.get_us_time(), ids_made }, " ")):sub(1, 20)
end

local function load_part(name, ...)
	local part = assert(loadfile(minetest.get_modpath("silo_mesh") .. "/" .. name .. ".lua"))
	-- Code that LuaJIT 2.1.0-beta3 compiled for this mod has crashed the server, and the mod mostly calls the engine.
	-- This turns the compiler off only for the functions of that file, and leaves it on for other mods.
	local jit = rawget(_G, "jit")
	if jit then
		jit.off(part, true)
	end
	return part(mod, ...)
end

mod.client = load_part("client", http, read_token)
mod.serialize = load_part("serialize")
mod.items = load_part("items")
mod.accounts = load_part("account")
mod.scopes = load_part("scopes")
mod.confirmations = load_part("confirmations")
mod.exchange = load_part("exchange")
mod.window = load_part("window")
load_part("nodes")
