package silomesh;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.charset.Charset;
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
    /** Variables of the node that the jar sets itself. */
    private static final Set<String> FIXED_KEYS = Set.of("data_dir", "token", "log_format");
    /** The file is not read by {@code Properties}, which would drop the backslashes of a path on Windows. */
    private static final Pattern LINE = Pattern.compile("([\\w.-]+)\\s*[=:](.*)");
    /** A comment begins with a space and a #, outside quotes. */
    private static final Pattern QUOTE_OR_COMMENT = Pattern.compile("\"[^\"]*\"|(?<=^|\\s)'[^']*'|(\\s#)");
    private static final Pattern QUOTED = Pattern.compile("([\"'])(.*)\\1");
    /** The token and the data directory are set by the jar. */
    private static final Pattern VARIABLE =
            Pattern.compile("(?:the variable )?\\bSILO_MESH_(?!TOKEN\\b|DATA_DIR\\b)([A-Z0-9_]+)");
    private static final Pattern OPTION = Pattern.compile("`\\w+` \\(`(\\w+)` in config\\.json\\)");
    private static final Pattern NAME = Pattern.compile("(?<=^silo-mesh: ).*config\\.json: (server|cluster)[_ ]id\\b");
    private static final Pattern FLAG = Pattern.compile("(?<=^silo-mesh: |another )--(server|cluster|backend)\\b");
    private static final Pattern OVERRIDDEN = Pattern.compile("(?<=^silo-mesh: ).*config\\.json(?=: .*\\(with SILO)");

    private static final String TEMPLATE = """
            # Settings of the silo-mesh node, which are read when the game starts. Any key of its config.json works here.
            #
            # Where other servers reach this one. The founder needs it before a server on another machine can join.
            #listen=0.0.0.0:7001
            #advertise=ws://example.org:7001
            #
            # Servers that share these two need no invite. A relative path begins in the folder data.
            #peers=ws://one.example.org:7001,ws://two.example.org:7001,ws://three.example.org:7001
            #secret_file=../mesh.key
            #
            # Set this in a container, as on a hosting panel, if no second server ever runs on a copy of this folder.
            #only_copy=true
            #
            # All servers share the rights to idle items. Set this on three that stay up, if only those should hold them.
            #keeper=true
            #
            # Set this on a server that is often off or thrown away, so that the others never need its vote.
            #role=member
            # With this too, backups and retirements do not wait for it while it is off. It then cannot start alone.
            #standing_report=true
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
        String known = nameIn(config, "server");
        String server = known != null
                ? known
                : defaults.getOrDefault("server", "server-" + UUID.randomUUID().toString().substring(0, 8));
        if (!Files.exists(file)) {
            Files.writeString(file, TEMPLATE.formatted(defaults.getOrDefault("server", server)));
        }
        byte[] bytes = Files.readAllBytes(file);
        Charset charset = charsetOf(bytes);
        Map<String, String> values = new HashMap<>(defaults);
        values.putAll(parse(file, new String(bytes, charset)));
        if (values.putIfAbsent("server", server) == null) {
            Files.writeString(file, "\nserver=" + server + "\n", charset, StandardOpenOption.APPEND);
        }
        for (String key : FIXED_KEYS) {
            if (values.remove(key) != null) {
                Workers.LOG.log(Level.WARNING, key + " in " + FILE + " has no effect, because the jar sets it");
            }
        }
        return new NodeSettings(values);
    }

    /** Editors on Windows write UTF-16 with a byte order mark, from which that charset takes the order. */
    private static Charset charsetOf(byte[] bytes) {
        boolean isUtf16 = bytes.length >= 2 && (bytes[0] == (byte) 0xff || bytes[0] == (byte) 0xfe);
        return isUtf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8;
    }

    private static Map<String, String> parse(Path file, String text) {
        Map<String, String> values = new HashMap<>();
        int number = 0;
        for (String line : text.replaceAll("[\uFEFF\u200B\u001A]", "").replace('\u00a0', ' ').lines().toList()) {
            number += 1;
            if (line.isBlank() || "#!;".indexOf(line.strip().charAt(0)) >= 0) {
                continue;
            }
            // No message repeats the line, because it may hold a password.
            String place = file + ", line " + number + ": ";
            Matcher setting = LINE.matcher(line.strip());
            if (!setting.matches()) {
                throw SiloMeshException.refused("CONFIG_INVALID", place + "key=value expected, such as keeper=true");
            }
            String key = setting.group(1).toLowerCase(Locale.ROOT).replaceAll("[.-]", "_");
            String value = valueOf(setting.group(2));
            if (value.contains("\uFFFD")) {
                Workers.LOG.log(Level.WARNING, place + "a letter of " + key + " is garbled; save the file as UTF-8");
            }
            String earlier = value.isEmpty() ? null : values.put(key, value);
            if (earlier != null && !earlier.equals(value)) {
                Workers.LOG.log(Level.WARNING, place + key + " is set again, so its earlier line has no effect");
            }
        }
        return values;
    }

    private static String valueOf(String text) {
        int end = QUOTE_OR_COMMENT.matcher(text).results()
                .filter(found -> found.group(1) != null)
                .mapToInt(MatchResult::start)
                .findFirst()
                .orElse(text.length());
        // A tool that rewrites the file with Properties escapes the colons of an address.
        String value = text.substring(0, end).strip().replace("\\:", ":");
        Matcher quoted = QUOTED.matcher(value);
        return quoted.matches() ? quoted.group(2) : value;
    }

    /** Puts the keys of the owner's file in place of the variables, options and flags that a message of the node names. */
    static String inOwnersTerms(String message) {
        String text = OPTION.matcher(message).replaceAll("$1=true in " + FILE);
        text = text.replace(", or the variable SILO_MESH_ONLY_COPY=true", "");
        text = NAME.matcher(text).replaceAll("$1 in " + FILE);
        text = FLAG.matcher(text).replaceAll("$1 in " + FILE);
        text = OVERRIDDEN.matcher(text).replaceAll(FILE);
        text = text.replace("in config.json, or SILO_MESH_LISTEN and --http for one start", "in " + FILE);
        text = text.replaceAll("(?<=set listen and advertise in ).*config\\.json", FILE);
        text = text.replace(", or give `http` in config.json or to serveAdmin()", "")
                .replace("start it with --http ", "add this line to " + FILE + ": http=")
                .replace(" (in Node.js, `node.members.takeOver()`)", "")
                .replaceAll("this needs saves\\.\\w+, which .* out of reach", "the support desk cannot reach a Java game's saves")
                .replaceAll("silo-mesh up --data-dir .* or start the game that embeds it", "restart the game");
        // EmbeddedNode.command stops the node for a command that needs that.
        text = withoutOtherStarts(text).replace("on one stopped server", "on one server");
        return VARIABLE.matcher(text).replaceAll(found -> found.group(1).toLowerCase(Locale.ROOT) + " in " + FILE);
    }

    /** Only the game can start this node. Unlike the other corrections, this one is safe for a result, which may be JSON. */
    static String withoutOtherStarts(String text) {
        return text.replaceAll("start its game, which needs startServer\\(\\)[^`]*`[^`]*`", "restart the game");
    }

    /**
     * Holds the names against those that the node got at its first start. A new server name is refused, because it
     * suggests a copy of another server's folder.
     */
    void checkNames(Path config) throws IOException {
        String server = nameIn(config, "server");
        if (server != null && !server.equals(values.get("server"))) {
            throw SiloMeshException.refused("CONFIG_INVALID", "this folder belongs to the server " + server
                    + ", which cannot be renamed: set server=" + server + " in " + FILE
                    + ". If the folder is a copy for a new server, delete " + config.getParent() + " and give an invite");
        }
        String cluster = nameIn(config, "cluster");
        if (cluster != null && !cluster.equals(values.getOrDefault("cluster", cluster))) {
            Workers.LOG.log(Level.WARNING, "cluster in " + FILE + " has no effect: this server belongs to " + cluster);
        }
    }

    private static String nameIn(Path config, String key) throws IOException {
        String text = Files.exists(config) ? new String(Files.readAllBytes(config), StandardCharsets.UTF_8) : "";
        Matcher name = Pattern.compile("(?m)^[\\s{]*\"" + key + "_id\"\\s*:\\s*\"([^\"]+)\"").matcher(text);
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
