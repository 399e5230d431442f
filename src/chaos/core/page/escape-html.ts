/** XML forbids most of these even as character references, and an SVG file that contains one cannot be drawn. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\ufffe\uffff]/gu

/** Escapes text for HTML and SVG, including attributes in double quotes. A control character appears as `\u0007`. */
export function escapeHtml(text: string): string {
  return text
    .replace(UNPRINTABLE, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}
