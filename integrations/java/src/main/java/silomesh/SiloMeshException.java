package silomesh;

import java.util.Map;
import java.util.concurrent.CompletionException;

/** The failure of a call. Unless it is {@linkplain #isIndeterminate() indeterminate}, the call has changed nothing. */
public final class SiloMeshException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final String code;
    private final boolean retryable;
    private final boolean indeterminate;

    SiloMeshException(String code, String message, boolean retryable, boolean indeterminate) {
        super(code + ": " + message);
        this.code = code;
        this.retryable = retryable;
        this.indeterminate = indeterminate;
    }

    static SiloMeshException refused(String code, String message) {
        return new SiloMeshException(code, message, false, false);
    }

    static SiloMeshException unknownOutcome(String message) {
        return new SiloMeshException("OUTCOME_UNKNOWN", message, false, true);
    }

    static SiloMeshException fromJson(Object json) {
        Map<String, Object> error = Json.object(json);
        return new SiloMeshException(
                (String) error.get("code"),
                inJavaTerms(String.valueOf(error.get("message"))),
                Boolean.TRUE.equals(error.get("retryable")),
                Boolean.TRUE.equals(error.get("indeterminate")));
    }

    /**
     * Whether the failure of a future, which may be wrapped or null, is one after which the call may have taken effect.
     */
    public static boolean isIndeterminate(Throwable failure) {
        return unwrap(failure) instanceof SiloMeshException known && known.indeterminate;
    }

    /** The node advises the operations of its API, which this client makes by itself. */
    private static String inJavaTerms(String message) {
        return message.replace("\"accept\": true", "the builder's accept()")
                .replace("saves.open, and give the session in place of the scope", "InventorySession, and use its storage()")
                .replace("pass its version as expectedVersion", "call Entities.delete")
                .replaceAll("save( it)?, and send saves\\.confirm", "call session.save()");
    }

    static boolean hasCode(Throwable failure, String code) {
        return unwrap(failure) instanceof SiloMeshException known && known.code.equals(code);
    }

    static Throwable unwrap(Throwable failure) {
        return failure instanceof CompletionException ? failure.getCause() : failure;
    }

    /** The stable code of the error, such as {@code INSUFFICIENT_RIGHTS}. */
    public String code() {
        return code;
    }

    /** Whether the same call may succeed later. */
    public boolean isRetryable() {
        return retryable;
    }

    /** Whether the call may have taken effect. */
    public boolean isIndeterminate() {
        return indeterminate;
    }
}
