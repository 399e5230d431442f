import { ConfigError } from '../../base/model/errors.js'

/** A start under another name than the journal's. Programs see an ordinary ConfigError. */
export class ForeignJournalError extends ConfigError {
  override name = ConfigError.name

  constructor(
    dataDir: string,
    readonly owner: string,
    serverId: string,
  ) {
    super(
      `${dataDir} holds the data of server ${owner}, not of ${serverId}. Start it as ${owner}, or give ${serverId} an empty directory; it then loads the items from its peers`,
    )
  }
}
