package silomesh;

/**
 * Names a server of a cluster.
 *
 * @param serverId the name of the server's node
 * @param clusterId the name of the mesh
 * @param hostname the game's own host name; empty in the origin of an event
 * @param port the game's own port; 0 in the origin of an event
 */
public record ServerIdentity(String serverId, String clusterId, String hostname, int port) {}
