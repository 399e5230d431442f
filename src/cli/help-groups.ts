import type { Command } from 'commander'

const GROUPS = {
  'Where to begin:': ['demo', 'init', 'up', 'invite', 'join'],
  'Every day:': ['status', 'doctor', 'dashboard', 'storage', 'backup', 'watch'],
  'The support desk:': ['saves', 'ledger', 'rollback'],
  'Servers:': ['stop', 'hand-over', 'leave', 'members', 'config', 'key'],
  'Worlds and machines:': ['world', 'anchor', 'transfer'],
  'Repairs:': ['audit', 'conflict', 'compensation', 'duplicate', 'reclaim', 'release', 'raft'],
}

/** Lists the commands in groups, with those for a new user first. Those that no group names come last. */
export function groupCommands(program: Command): void {
  const order = Object.values(GROUPS).flat()
  const rankOf = (command: Command) =>
    order.includes(command.name()) ? order.indexOf(command.name()) : order.length
  program.commandsGroup('Other commands:').helpCommand(true)
  for (const command of program.commands) {
    const group = Object.entries(GROUPS).find(([, names]) => names.includes(command.name()))
    command.helpGroup(group?.[0] ?? program.commandsGroup())
  }
  // Commander orders groups and commands by this list, and has no setting for another order.
  const commands = program.commands as Command[]
  commands.sort((left, right) => rankOf(left) - rankOf(right))
}
