import type { Disk } from '../../base/ports/environment.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { readPackageFile } from '../../platform/package-file.js'
import type { History } from '../core/history/history.js'
import type { Verdict } from '../core/judge/judge.js'
import { renderPage } from '../core/page/render-page.js'
import { renderPicture } from '../core/page/render-picture.js'

/**
 * Writes the HTML report of a run, and its timeline as SVG and PNG under the same name.
 * @throws DiskError, or an import error if uPlot or resvg is not installed
 */
export async function writeReport(
  disk: Disk,
  { directory, name }: { readonly directory: string; readonly name: string },
  history: History,
  verdict: Verdict,
): Promise<void> {
  const write = (type: string, content: string | Uint8Array) =>
    writeTextFile(disk, { directory, name: name.replace(/html$/, type) }, content)
  const [script, style] = await Promise.all(
    ['uplot/dist/uPlot.iife.min.js', 'uplot/dist/uPlot.min.css'].map(readPackageFile),
  )
  await write('html', renderPage(history, verdict, { script: script!, style: style! }))
  const picture = renderPicture(history, verdict)
  await write('svg', picture)
  const { Resvg } = await import('@resvg/resvg-js')
  await write('png', new Resvg(picture, { fitTo: { mode: 'zoom', value: 2 } }).render().asPng())
}
