import { LISTED_GRANTS } from '../../state/table/grant-pages.js'

/** Makes the lists of grants short, so that few servers fill pages of them. Returns what undoes it. */
export function listFewerGrants(count: number): () => void {
  const original = { ...LISTED_GRANTS }
  Object.assign(LISTED_GRANTS, { inMainCell: count, onPage: 2 * count })
  return () => {
    Object.assign(LISTED_GRANTS, original)
  }
}
