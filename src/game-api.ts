/**
 * Serves a node to games in other languages, by HTTP and JSON on a loopback address. See docs/guide/game-api.md.
 * @module silo-mesh/game-api
 */

export { type GameApi, type GameApiOptions, serveGameApi } from './game-api/serve.js'
