/** The pages that lie beside their code, and so outside `docs`. */
export const FOLDER_PAGES = [
  'integrations/luanti/README.md',
  'integrations/minecraft/README.md',
  'integrations/minestom/README.md',
  'src/backends/README.md',
]
