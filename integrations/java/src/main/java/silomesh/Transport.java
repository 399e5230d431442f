package silomesh;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * Blocking HTTP calls to the node. An IOException means that the request may or may not have been applied and has to be
 * repeated, and a SiloMeshException that the node has refused it.
 */
final class Transport {
    private static final int CONNECT_TIMEOUT_MS = 5_000;
    /** Longer than the node lets an operation or a poll wait. */
    private static final int READ_TIMEOUT_MS = 90_000;
    private static final long LONGEST_PAUSE_MS = 1_000;

    private final URI url;
    private final Path tokenFile;
    private final Map<Thread, HttpURLConnection> inUse = new ConcurrentHashMap<>();
    private volatile String authorization;

    Transport(URI url, Path tokenFile) {
        this.url = url;
        this.tokenFile = tokenFile;
    }

    Map<String, Object> get(String path, Map<String, Object> query) throws IOException {
        String encoded = query.entrySet().stream()
                .map(field -> field.getKey() + "="
                        + URLEncoder.encode(field.getValue().toString(), StandardCharsets.UTF_8))
                .collect(Collectors.joining("&"));
        return exchange(path + "?" + encoded, null);
    }

    Map<String, Object> post(String path, byte[] body) throws IOException {
        return exchange(path, body);
    }

    /** Sends one operation without a number, so that it waits for no other. Its result may be an error. */
    Map<String, Object> ask(Map<String, Object> operation) throws IOException, InterruptedException {
        byte[] body = Json.write(Map.of("operations", List.of(operation))).getBytes(StandardCharsets.UTF_8);
        return Json.objects(post("/v1/operations", body).get("results")).get(0);
    }

    /** Closes the connection that a thread is using, so that its call fails. */
    void abort(Thread thread) {
        HttpURLConnection connection = inUse.remove(thread);
        if (connection == null) {
            return;
        }
        // Disconnecting blocks while the body of an answer is being read, so it gets a thread of its own.
        Workers.startDaemon("abort", () -> {
            try {
                connection.disconnect();
            } catch (RuntimeException raced) {
                // The call has ended at the same moment.
            }
        });
    }

    /** Waits before another attempt, longer with each failure. */
    static void pause(int failures) throws InterruptedException {
        Thread.sleep(Math.min(LONGEST_PAUSE_MS, 10L << Math.min(failures, 10)));
    }

    /** A refused token has applied nothing, so the request is sent again at once if the file has a new one. */
    private Map<String, Object> exchange(String target, byte[] body) throws IOException {
        boolean isTokenFresh = authorization == null;
        try {
            return attempt(target, body);
        } catch (SiloMeshException refusal) {
            if (isTokenFresh || !refusal.code().equals("UNAUTHENTICATED")) {
                throw refusal;
            }
            return attempt(target, body);
        }
    }

    private Map<String, Object> attempt(String target, byte[] body) throws IOException {
        HttpURLConnection connection = open(target);
        try {
            if (body != null) {
                connection.setRequestProperty("Content-Type", "application/json");
                connection.setDoOutput(true);
                // This also keeps the JDK from repeating the request by itself, which the caller has to know about.
                connection.setFixedLengthStreamingMode(body.length);
            }
            connection.connect();
            inUse.put(Thread.currentThread(), connection);
            if (body != null) {
                try (OutputStream out = connection.getOutputStream()) {
                    out.write(body);
                }
            }
            return answerOf(connection);
        } catch (RuntimeException failure) {
            if (failure instanceof SiloMeshException) {
                throw failure;
            }
            throw new IOException("the connection to " + url + " was closed during a call", failure);
        } finally {
            inUse.remove(Thread.currentThread());
        }
    }

    private HttpURLConnection open(String target) throws IOException {
        String known = authorization;
        if (known == null) {
            try {
                known = "Bearer " + Files.readString(tokenFile).replace("\uFEFF", "").strip();
            } catch (IOException missing) {
                // Like a refused connection, this has sent nothing. A node that is starting has yet to write the file.
                throw new ConnectException("the token cannot be read: " + missing);
            }
            authorization = known;
        }
        HttpURLConnection connection = (HttpURLConnection) url.resolve(target).toURL().openConnection(Proxy.NO_PROXY);
        connection.setRequestProperty("Authorization", known);
        connection.setInstanceFollowRedirects(false);
        connection.setConnectTimeout(CONNECT_TIMEOUT_MS);
        connection.setReadTimeout(READ_TIMEOUT_MS);
        return connection;
    }

    private Map<String, Object> answerOf(HttpURLConnection connection) throws IOException {
        int status = connection.getResponseCode();
        if (status == HttpURLConnection.HTTP_UNAUTHORIZED) {
            // The operator may have replaced the token, so the next call reads the file again.
            authorization = null;
            connection.disconnect();
            throw SiloMeshException.refused("UNAUTHENTICATED", "the node does not accept the token in " + tokenFile);
        }
        Object answer;
        try (InputStream in = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            answer = Json.parse(in == null ? "" : new String(in.readAllBytes(), StandardCharsets.UTF_8));
        } catch (IllegalArgumentException malformed) {
            throw new IOException("the answer from " + url + " is not JSON (status " + status + ")", malformed);
        }
        if (answer instanceof Map<?, ?> fields && status == HttpURLConnection.HTTP_OK) {
            return Json.object(fields);
        }
        if (answer instanceof Map<?, ?> fields && fields.get("error") instanceof Map<?, ?> error && status < 500) {
            throw SiloMeshException.fromJson(error);
        }
        throw new IOException("status " + status + " from " + url + ": " + answer);
    }
}
