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
                String.valueOf(error.get("message")).replace("\"accept\": true", "the builder's accept()"),
                Boolean.TRUE.equals(error.get("retryable")),
                Boolean.TRUE.equals(error.get("indeterminate")));
    }

    /**
     * Whether the failure of a future, which may be wrapped or null, is one after which the call may have taken effect.
     */
    public static boolean isIndeterminate(Throwable failure) {
        return unwrap(failure) instanceof SiloMeshException known && known.indeterminate;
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
