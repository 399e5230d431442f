import type { TextSink } from '../../terminal/context.js'

/** Follows an empty answer, which must not be taken for an untouched storage if a namesake was meant. */
export function hintAtNamesakes(
  sink: TextSink,
  { storage }: { readonly storage?: string | undefined },
): void {
  if (storage !== undefined)
    sink.write("--storage needs the exact id, also in its case, and --world for a world's storage\n")
}
