/**
 * Types for chaos scripts of your own, which `silo-mesh chaos run ./mine.ts` plays.
 * @module silo-mesh/chaos
 */

export type { AddedKind, Chaos, Fault, Scenario, StepOptions } from './chaos/script.js'
