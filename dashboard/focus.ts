/**
 * A browser moves the keyboard's focus to the top of the page when the focused element is removed, as happens when a table is
 * replaced. This leaves it on the nearest section that remains, from which Tab leads on into the new table.
 */
export function keepFocusNearby(): void {
  let focused: HTMLElement | undefined
  let around: (HTMLElement | null)[] = []
  addEventListener('focusin', ({ target }) => {
    if (!(target instanceof HTMLElement)) return
    focused = target
    around = [target.closest('section'), target.closest('main')]
  })
  new MutationObserver(() => {
    if (!focused || focused.isConnected || document.activeElement !== document.body) return
    const nearest = around.find((element) => element?.isConnected)
    nearest?.setAttribute('tabindex', '-1')
    nearest?.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}
