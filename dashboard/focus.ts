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

/** A link leads to the top of its view, for the eye and for the keyboard. A filter or a page leaves the reader's place alone. */
export function followLinksToTop(): void {
  addEventListener('click', ({ ctrlKey, metaKey, shiftKey, target }) => {
    const anchor = target instanceof Element ? target.closest('a') : null
    if (!anchor || ctrlKey || metaKey || shiftKey) return
    scrollTo(0, 0)
    // The navigation stays where it is, and so does its focus.
    if (!anchor.closest('main')) return
    if (anchor.href === location.href) focusView()
    else addEventListener('hashchange', () => requestAnimationFrame(focusView), { once: true })
  })
}

function focusView(): void {
  const first = document.querySelector<HTMLElement>('main > section:not(#verdict)')
  first?.setAttribute('tabindex', '-1')
  first?.focus({ preventScroll: true })
}
