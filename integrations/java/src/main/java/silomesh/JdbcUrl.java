package silomesh;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Properties;
import java.util.ServiceConfigurationError;
import java.util.ServiceLoader;
import java.util.concurrent.Callable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Connects by a URL. Drivers log and quote a URL that they cannot parse, so they get its passwords as properties. */
final class JdbcUrl implements Callable<Connection> {
    private static final Pattern PASSWORD = Pattern.compile("(?i)(?<=[?&;])(\\w*password\\d?)=([^&]*)&?");
    /** A password under another name, or behind a wrong separator, which a database may quote as a part of a name. */
    private static final Pattern STRAY_PASSWORD = Pattern.compile("(?i)(?:pass\\w*|pwd)\\s*=\\s*([^&;,\\s]+)");
    /** The driver of MariaDB logs the refusal of such a user. */
    private static final Pattern PASSWORD_IN_USER = Pattern.compile("(?i)[?&]user=[^&]*(pass\\w*|pwd)\\s*=");
    /** The driver of PostgreSQL can tell its URLs without this part, and logs those that it finds malformed. */
    private static final Pattern PARAMETERS = Pattern.compile("(?is)(\\?|(pass\\w*|pwd)\\s*=).*");
    /** Neither of these drivers knows the form {@code user:password@host}. Whatever is no port may be such a password. */
    private static final Pattern USER_INFO =
            Pattern.compile("(?s)jdbc:(postgresql|mariadb):[^?]*//[^/?:\\[(]*:((?!\\d+([/,]|\\?\\w+=)).*@|[^?]*@[^?]*/)");
    /** Shading often loses the files by which a driver announces itself. */
    private static final List<String> DRIVERS =
            List.of("org.postgresql.Driver", "org.mariadb.jdbc.Driver", "com.mysql.cj.jdbc.Driver");

    private final String given;
    private final Properties givenProperties;
    private final List<ClassLoader> loaders;
    private volatile Driver driver;

    /** {@code DriverManager} finds only the drivers on the class path of the JVM, and so none in the jar of a plugin. */
    JdbcUrl(String url, Properties properties) {
        ClassLoader ofPlugin = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
                .walk(frames -> frames.map(StackWalker.StackFrame::getDeclaringClass)
                        .filter(caller -> caller != JdbcUrl.class && caller != SaveStore.class)
                        .findFirst()
                        .map(Class::getClassLoader))
                .orElse(null);
        this.given = Objects.requireNonNull(url);
        this.givenProperties = Objects.requireNonNullElseGet(properties, Properties::new);
        this.loaders = Stream.of(ofPlugin, Thread.currentThread().getContextClassLoader(), JdbcUrl.class.getClassLoader())
                .filter(Objects::nonNull)
                .distinct()
                .toList();
    }

    @Override
    public Connection call() throws SQLException {
        if (hasUserInfo(given)) {
            throw invalid("has a password before its host; write it as ?user=...&password=...");
        }
        Properties properties = new Properties();
        givenProperties.stringPropertyNames().forEach(name -> properties.put(name, givenProperties.getProperty(name)));
        properties.putAll(givenProperties);
        boolean isPostgres = given.startsWith("jdbc:postgresql:");
        Matcher passwords = PASSWORD.matcher(given);
        while (passwords.find()) {
            String value = passwords.group(2);
            properties.put(passwords.group(1), given.startsWith("jdbc:mariadb:") ? value : decoded(value));
        }
        String url = passwords.replaceAll("").replaceFirst("[?&;]$", "");
        if (PASSWORD_IN_USER.matcher(url).find()) {
            throw invalid("has a password inside the name of its user; write it as ?user=...&password=...");
        }
        // These end the thread of an attempt that was given up. Only the driver of PostgreSQL counts in seconds.
        properties.putIfAbsent("connectTimeout", isPostgres ? "10" : "10000");
        properties.putIfAbsent("socketTimeout", isPostgres ? "10" : "10000");
        try {
            if (driver == null) {
                driver = driverFor(isPostgres ? PARAMETERS.matcher(url).replaceFirst("") : url);
            }
            return driver.connect(url, properties);
        } catch (SQLException failure) {
            throw withoutSecrets(failure, url, properties);
        }
    }

    static boolean hasUserInfo(String url) {
        return USER_INFO.matcher(url).lookingAt();
    }

    private Driver driverFor(String url) throws SQLException {
        List<Driver> found = new ArrayList<>(DriverManager.drivers().toList());
        for (ClassLoader loader : loaders) {
            for (String name : DRIVERS) {
                try {
                    found.add((Driver) Class.forName(name, true, loader).getConstructor().newInstance());
                } catch (ReflectiveOperationException | LinkageError absent) {
                    // A plugin brings only the driver that it needs.
                }
            }
            try {
                ServiceLoader.load(Driver.class, loader).forEach(found::add);
            } catch (ServiceConfigurationError | LinkageError broken) {
                // A driver that cannot be loaded may be that of another plugin.
            }
        }
        for (Driver each : found) {
            if (each.acceptsURL(url)) {
                return each;
            }
        }
        throw new SQLException("no driver accepts the store's URL; check its form, and add the driver to the plugin", "08001");
    }

    private static String decoded(String value) throws SQLException {
        try {
            return URLDecoder.decode(value, StandardCharsets.UTF_8);
        } catch (IllegalArgumentException malformed) {
            throw invalid("has a password with a stray %; write that as %25");
        }
    }

    private static SQLException invalid(String problem) {
        return new SQLException("the store's URL " + problem, "08001");
    }

    private static SQLException withoutSecrets(SQLException failure, String url, Properties properties) {
        List<String> secrets = new ArrayList<>(List.of(url));
        STRAY_PASSWORD.matcher(url).results().forEach(stray -> secrets.add(stray.group(1)));
        properties.forEach((name, value) -> {
            if (PASSWORD.matcher("?" + name + "=").find() && !value.toString().isEmpty()) {
                secrets.add(value.toString());
            }
        });
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (secrets.stream().anyMatch(cause.toString()::contains)) {
                String message = secrets.stream().reduce(failure.toString(), (text, secret) -> text.replace(secret, "***"));
                return new SQLException(message, failure.getSQLState(), failure.getErrorCode());
            }
        }
        return failure;
    }
}
