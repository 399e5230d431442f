/** Splits the output of `mariadb-dump` or `mysqldump` into lines. They are in Latin-1, so each character is one byte. */
export class SqlDumpLines {
  private unfinished = ''
  private isInProgram = false

  /** `isInProgram` says that the line belongs to a trigger, routine or event, whose body may hold any text. */
  constructor(private readonly onLine: (line: string, isInProgram: boolean) => void) {}

  push(piece: Buffer): void {
    const lines = piece.toString('latin1').split('\n')
    lines[0] = this.unfinished + lines[0]
    this.unfinished = lines.pop()!
    for (const line of lines) {
      if (line.startsWith('DELIMITER ')) this.isInProgram = line.trimEnd() !== 'DELIMITER ;'
      this.onLine(line, this.isInProgram)
    }
  }
}
