import { Argument, type Command } from 'commander'

const HELP = `
  bash:  source <(silo-mesh completion bash)      in ~/.bashrc; needs the package bash-completion
  zsh:   source <(silo-mesh completion zsh)       in ~/.zshrc, after compinit
  fish:  silo-mesh completion fish > ~/.config/fish/completions/silo-mesh.fish

The script needs silo-mesh on the PATH.`

/** `describeProgram` returns a fresh copy of all other commands, to which the library adds its own. */
export function addCompletion(program: Command, describeProgram: () => Command): void {
  const completer = async () => {
    const { default: tab } = await import('@bomb.sh/tab/commander')
    return tab(describeProgram(), { completionCommandName: 'completion' })
  }
  program
    .command('completion')
    .description('Print a completion script for a shell')
    .addArgument(new Argument('<shell>').choices(['bash', 'zsh', 'fish']))
    .addHelpText('after', HELP)
    .action(async (shell: string) => (await completer()).setup(program.name(), program.name(), shell))
  program
    .command('complete', { hidden: true })
    .description('Print completions, for those scripts')
    .argument('[words...]')
    .action(async (words: string[]) => (await completer()).parse(words))
}
