package silomesh;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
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
        return answerOf(open(path + "?" + encoded));
    }

    Map<String, Object> post(byte[] body) throws IOException {
        HttpURLConnection connection = open("/v1/operations");
        connection.setRequestProperty("Content-Type", "application/json");
        connection.setDoOutput(true);
        // This also keeps the JDK from repeating the request by itself, which the caller has to know about.
        connection.setFixedLengthStreamingMode(body.length);
        try (OutputStream out = connection.getOutputStream()) {
            out.write(body);
        }
        return answerOf(connection);
    }

    /** Waits before another attempt, longer with each failure. */
    static void pause(int failures) throws InterruptedException {
        Thread.sleep(Math.min(LONGEST_PAUSE_MS, 10L << Math.min(failures, 10)));
    }

    private HttpURLConnection open(String target) throws IOException {
        String known = authorization;
        if (known == null) {
            known = "Bearer " + Files.readString(tokenFile).replace("\uFEFF", "").strip();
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
