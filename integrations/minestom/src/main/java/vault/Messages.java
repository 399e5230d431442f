package vault;

import java.util.concurrent.CompletionException;
import silomesh.SiloMeshException;
import silomesh.Standing;

/** What players are told. The text of an exception is for the log. */
final class Messages {
    private static final String REFUSED = "This server is not part of the network. Please tell its owner.";

    private Messages() {}

    static String ofEndedSession(Throwable failure) {
        return switch (codeOf(failure)) {
            case "SCOPE_CLOSED" -> "You have logged in elsewhere, or your save was replaced.";
            case "SAVE_OWNER_UNAVAILABLE" -> "Your previous server still has your inventory. Please try again in a minute.";
            case "SAVE_UNVERIFIABLE", "SAVE_OWNER_RETIRED", "SAVE_DAMAGED" ->
                "Your inventory cannot be loaded. Please tell the owner of this server.";
            case "SAVE_STATE_REFUSED" -> "Your inventory could not be saved, so you continue from your last save.";
            case "LINK_REFUSED" -> REFUSED;
            default -> "Your inventory is not available here. Please log in again.";
        };
    }

    static String ofFailedMove(Throwable failure) {
        return switch (codeOf(failure)) {
            case "SAVE_OVERDUE" -> "The vault is closed until your inventory has been saved.";
            case "LINK_REFUSED" -> REFUSED;
            default -> "That has not worked. Please try again.";
        };
    }

    static String ofWindow(Standing standing, int kinds) {
        return switch (standing) {
            case LOADING -> "The vault is still loading, so items may be missing.";
            case REFUSED -> REFUSED;
            default -> kinds + " kinds. Search with /vault <text>";
        };
    }

    private static String codeOf(Throwable failure) {
        Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
        return cause instanceof SiloMeshException known ? known.code() : "";
    }
}
