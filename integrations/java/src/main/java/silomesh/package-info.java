/**
 * A client of the silo-mesh game API. Begin with {@link silomesh.SiloMeshClient}.
 *
 * <p>No call blocks the game's thread. Every future completes on the executor that the game has given, and fails with a
 * {@link silomesh.SiloMeshException}.
 */
package silomesh;
