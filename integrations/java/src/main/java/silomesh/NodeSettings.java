package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The settings of an embedded node: the plugin's defaults, overridden by the owner's file. */
record NodeSettings(Map<String, String> values) {
    static final String FILE = "silo-mesh.properties";
    /** The keys that the jar reads itself. All others are keys of the node's config.json. */
    private static final Set<String> OWN_KEYS = Set.of("server", "cluster", "nodejs");
    /** The file is not read by {@code Properties}, which would drop the backslashes of a path on Windows. */
    private static final Pattern LINE = Pattern.compile("([\\w.-]+)\\s*[=:](.*)");
    /** A comment begins with a space and a #, outside quotes. */
    private static final Pattern QUOTE_OR_COMMENT = Pattern.compile("\"[^\"]*\"|(?<=^|\\s)'[^']*'|(\\s#)");
    private static final Pattern QUOTED = Pattern.compile("([\"'])(.*)\\1");
    /** The token and the data directory are set by the jar. */
    private static final Pattern VARIABLE =
            Pattern.compile("(?:the variable )?\\bSILO_MESH_(?!TOKEN\\b|DATA_DIR\\b)([A-Z0-9_]+)");

    private static final String TEMPLATE = """
            # Settings of the silo-mesh node, which are read when the game starts. Any key of its config.json works here.
            #
            # Where other servers reach this one. The founder needs it before a server on another machine can join.
            #listen=0.0.0.0:7001
            #advertise=ws://example.org:7001
            #
            # Set this in a container, as on a hosting panel, if no second server ever runs on a copy of this folder.
            #only_copy=true
            #
            # Set this on two or more servers that stay up, such as lobbies, so that a stop of another locks no items.
            #keeper=true
            #
            # Set this on a server that is often off or thrown away, so that the others never need its vote.
            #role=member
            #
            # A Node.js of your own, version 20.19 or later, in place of the one that the jar brings.
            #nodejs=/usr/bin/node
            #
            # The name of this server in the mesh. It cannot change once the node has run.
            server=%s
            """;

    /** Writes the file at the first start, so that a join which is interrupted is repeated under the same name. */
    static NodeSettings load(Path folder, Path config, Map<String, String> defaults) throws IOException {
        Path file = folder.resolve(FILE);
        String node = Files.exists(config) ? new String(Files.readAllBytes(config), StandardCharsets.UTF_8) : "";
        Map<String, String> values = new HashMap<>(defaults);
        if (Files.exists(file)) {
            read(file, values);
        }
        if (!Files.exists(file) || !values.containsKey("server")) {
            values.computeIfAbsent("server", key -> nameIn(node, key));
            values.putIfAbsent("server", "server-" + UUID.randomUUID().toString().substring(0, 8));
            String text = (Files.exists(file) ? "\nserver=%s\n" : TEMPLATE).formatted(values.get("server"));
            Files.writeString(file, text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        }
        checkNames(values, node, config.getParent());
        return new NodeSettings(values);
    }

    private static void read(Path file, Map<String, String> values) throws IOException {
        byte[] bytes = Files.readAllBytes(file);
        boolean isUtf16 = bytes.length >= 2 && (bytes[0] == (byte) 0xff || bytes[0] == (byte) 0xfe);
        String text = new String(bytes, isUtf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8);
        int number = 0;
        for (String line : text.replace("\uFEFF", "").replace('\u00a0', ' ').lines().map(String::strip).toList()) {
            number += 1;
            if (line.isEmpty() || line.startsWith("#")) {
                continue;
            }
            Matcher setting = LINE.matcher(line);
            if (!setting.matches()) {
                // The line is not repeated, because it may hold a password.
                throw SiloMeshException.refused("CONFIG_INVALID", file + ", line " + number + ": key=value expected");
            }
            String value = valueOf(setting.group(2));
            if (!value.isEmpty()) {
                values.put(setting.group(1).toLowerCase(Locale.ROOT).replaceAll("[.-]", "_"), value);
            }
        }
    }

    private static String valueOf(String text) {
        int end = QUOTE_OR_COMMENT.matcher(text).results()
                .filter(found -> found.group(1) != null)
                .mapToInt(MatchResult::start)
                .findFirst()
                .orElse(text.length());
        String value = text.substring(0, end).strip();
        Matcher quoted = QUOTED.matcher(value);
        return quoted.matches() ? quoted.group(2) : value;
    }

    /** Puts the keys of the owner's file in place of the variables that a message of the node names. */
    static String inOwnersTerms(String message) {
        return VARIABLE.matcher(message).replaceAll(found -> found.group(1).toLowerCase(Locale.ROOT) + " in " + FILE);
    }

    /**
     * Holds the names against those that the node got at its first start. A new server name is refused, because it
     * suggests a copy of another server's folder.
     */
    private static void checkNames(Map<String, String> values, String config, Path data) {
        String server = nameIn(config, "server");
        if (server != null && !server.equals(values.get("server"))) {
            throw SiloMeshException.refused("CONFIG_INVALID", "this folder belongs to the server " + server
                    + ", which cannot be renamed: set server=" + server + " in " + FILE
                    + ". If the folder is a copy for a new server, delete " + data + " and give an invite");
        }
        String cluster = nameIn(config, "cluster");
        if (cluster != null && !cluster.equals(values.getOrDefault("cluster", cluster))) {
            Workers.LOG.log(Level.WARNING, "cluster in " + FILE + " has no effect: this server belongs to " + cluster);
        }
    }

    private static String nameIn(String config, String key) {
        Matcher name = Pattern.compile("(?m)^[\\s{]*\"" + key + "_id\"\\s*:\\s*\"([^\"]+)\"").matcher(config);
        return name.find() ? name.group(1) : null;
    }

    /** The variables by which the node's own settings override its config.json. */
    Map<String, String> variables() {
        Map<String, String> variables = new HashMap<>();
        values.forEach((key, value) -> {
            if (!OWN_KEYS.contains(key)) {
                variables.put("SILO_MESH_" + key.toUpperCase(Locale.ROOT), value);
            }
        });
        return variables;
    }
}
