package silomesh;

/**
 * How a command of {@link EmbeddedNode#execute} has ended. Show both texts to the owner.
 *
 * @param exitCode 0 only for success, and not if {@code doctor} has a finding or a backup is not consistent
 * @param output what the command has printed as its result
 * @param remarks the last lines of its warnings, its next steps or its error
 */
public record CommandResult(int exitCode, String output, String remarks) {}
