import { contentHash } from '../../base/util/content-hash.js'
import { readPackageFile } from '../../platform/package-file.js'

const ROOT = new URL('../../../../', import.meta.url)
const SCRIPT = 'text/javascript; charset=utf-8'
const STYLE = 'text/css; charset=utf-8'

/** The libraries are served from the installed packages, so the page needs no other host. */
const FILES: Readonly<Record<string, readonly [specifier: string, type: string]>> = {
  '/': [new URL('dashboard/index.html', ROOT).href, 'text/html; charset=utf-8'],
  '/page/style.css': [new URL('dashboard/style.css', ROOT).href, STYLE],
  '/lib/preact.js': ['preact/dist/preact.mjs', SCRIPT],
  '/lib/hooks.js': ['preact/hooks/dist/hooks.mjs', SCRIPT],
  '/lib/jsx-runtime.js': ['preact/jsx-runtime/dist/jsxRuntime.mjs', SCRIPT],
  '/lib/uplot.js': ['uplot/dist/uPlot.esm.js', SCRIPT],
  '/lib/uplot.css': ['uplot/dist/uPlot.min.css', STYLE],
}

export interface PageFile {
  readonly text: string
  readonly headers: Readonly<Record<string, string>>
}

/** Reads a file of the dashboard by its URL path. Returns undefined if there is no such file. */
export async function pageFile(path: string): Promise<PageFile | undefined> {
  const [, module] = /^\/page\/([a-z-]+\.js)$/.exec(path) ?? []
  const [specifier, type] = module
    ? [new URL(`dist/dashboard/${module}`, ROOT).href, SCRIPT]
    : (FILES[path] ?? [])
  if (specifier === undefined || type === undefined) return undefined
  const text = await readPackageFile(specifier).catch(() => undefined)
  if (text === undefined) return undefined
  const policy = path === '/' && { 'content-security-policy': policyOf(text) }
  return { text, headers: { 'content-type': type, ...policy } }
}

/** Forbids every other host, and every inline script except the import map. */
function policyOf(html: string): string {
  const [, importMap = ''] =
    /<script type="importmap">(.*?)<\/script>/s.exec(html.replaceAll('\r\n', '\n')) ?? []
  const hash = Buffer.from(contentHash(importMap), 'hex').toString('base64')
  return [
    "default-src 'none'",
    `script-src 'self' 'sha256-${hash}'`,
    "style-src 'self'",
    "connect-src 'self'",
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
}
