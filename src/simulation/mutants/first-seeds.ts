/**
 * Where the search begins for mutants that few seeds catch: a seed that has caught it. A change of the product shifts all
 * runs, and the search then goes on from there. Default 1.
 */
export const FIRST_SEEDS: Readonly<Record<string, number>> = {}
