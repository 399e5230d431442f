package vault;

import com.google.gson.Gson;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.kyori.adventure.nbt.CompoundBinaryTag;
import net.kyori.adventure.text.Component;
import net.kyori.adventure.text.format.NamedTextColor;
import net.kyori.adventure.text.format.TextDecoration;
import net.minestom.server.MinecraftServer;
import net.minestom.server.command.builder.Command;
import net.minestom.server.component.DataComponents;
import net.minestom.server.entity.ItemEntity;
import net.minestom.server.entity.Player;
import net.minestom.server.event.inventory.InventoryPreClickEvent;
import net.minestom.server.event.player.PlayerSpawnEvent;
import net.minestom.server.inventory.Inventory;
import net.minestom.server.inventory.InventoryType;
import net.minestom.server.inventory.click.Click;
import net.minestom.server.item.ItemStack;
import net.minestom.server.item.Material;
import net.minestom.server.item.component.CustomData;
import net.minestom.server.item.component.EnchantmentList;
import net.minestom.server.item.enchant.Enchantment;
import net.minestom.server.network.NetworkBuffer;
import net.minestom.server.timer.TaskSchedule;
import silomesh.ConsistencyLevel;
import silomesh.InventorySession;
import silomesh.SaveStore;
import silomesh.Scope;
import silomesh.Storage;

/** The server of the play. It answers each line of its input with a line of JSON, in which stacks are network bytes. */
public record PlayServer(VaultServer server) {
    /** Twice the play's stall, and shorter than an owner's minute because each kill waits it out. */
    private static final Duration TAKE_OVER_SILENT_AFTER = Duration.ofSeconds(20);
    private static volatile boolean isSwept;

    /** A slow store makes sure that a kill meets moves which no save has. */
    private record SlowStore(SaveStore store, boolean keepsStamps) implements SaveStore {
        @Override
        public Optional<Save> read(Scope scope) throws Exception {
            return store.read(scope).map(save -> keepsStamps ? save : new Save(save.state(), null, save.revision()));
        }

        @Override
        public boolean write(Scope scope, Save save, String replaces) throws Exception {
            Thread.sleep(400);
            return store.write(scope, save, replaces);
        }
    }

    /** The argument says whether a login sees the stamp of its save. */
    public static void main(String[] arguments) throws Exception {
        SaveStore store = new SlowStore(VaultServer.playerStore(), Boolean.parseBoolean(arguments[0]));
        PlayServer play = new PlayServer(VaultServer.start(store, PlayServer::starterKit, TAKE_OVER_SILENT_AFTER));
        Command chest = new Command("chest");
        chest.setDefaultExecutor((sender, _) -> ((Player) sender).openInventory(new Inventory(InventoryType.CHEST_6_ROW, "Chest")));
        MinecraftServer.getCommandManager().register(chest);
        MinecraftServer.getGlobalEventHandler()
                .addListener(PlayerSpawnEvent.class, event -> event.getPlayer().setCanPickupItem(false))
                .addListener(InventoryPreClickEvent.class, event -> {
                    if (event.getClick() instanceof Click.DropSlot && isSwept) {
                        event.setCancelled(true);
                    }
                });
        Gson json = new Gson();
        for (String line = IO.readln(); line != null; line = IO.readln()) {
            try {
                IO.println(json.toJson(Map.of("answer", play.answer(line))));
            } catch (Exception failure) {
                IO.println(json.toJson(Map.of("error", failure.toString())));
            }
        }
        System.exit(0);
    }

    private Object answer(String request) throws Exception {
        Storage storage = server.mesh().storage(Vault.STORAGE);
        return switch (request) {
            case "started", "machines" -> List.of();
            case "invite" -> server.node().invite();
            case "kit" -> describe(starterKit());
            case "furnish" -> {
                List<ItemStack> tickets = IntStream.rangeClosed(1, 50)
                        .mapToObj(number -> ItemStack.of(Material.PAPER, 20).withCustomName(Component.text("Ticket " + number)))
                        .toList();
                tickets.forEach(stack -> storage.deposit(Stacks.itemOf(stack), stack.amount()));
                storage.totals().get();
                yield describe(tickets);
            }
            case "reconciled-debts" -> reconciledDebts();
            case "sweep" -> sweep();
            case "close-saves" -> {
                server.vault().close();
                server.mesh().reached(ConsistencyLevel.STRONG, Duration.ofMinutes(1)).get();
                yield List.of();
            }
            case "storage" -> storage.list(null, 100, null).get().entries().stream()
                    .map(entry -> describe(Stacks.stackOf(entry.item()), entry.quantity()))
                    .toList();
            default -> throw new IllegalArgumentException(request);
        };
    }

    /**
     * Ends the dropping, and returns what lies on the ground once every save knows that. The world is not saved, so a kill
     * would lose these items, and double those whose drop is unsaved.
     */
    private List<?> sweep() throws Exception {
        isSwept = true;
        for (InventorySession session : List.copyOf(server.vault().sessions.values())) {
            session.save().exceptionally(_ -> null).get();
        }
        while (!server.mesh().unsaved().isEmpty()) {
            Thread.sleep(20);
        }
        // Between two ticks, no stack is merging with another.
        CompletableFuture<List<ItemStack>> ground = new CompletableFuture<>();
        MinecraftServer.getSchedulerManager().scheduleNextTick(() -> ground.complete(
                MinecraftServer.getInstanceManager().getInstances().stream()
                        .flatMap(world -> world.getEntities().stream())
                        .flatMap(entity -> entity instanceof ItemEntity item ? Stream.of(item.getItemStack()) : Stream.empty())
                        .toList()));
        return describe(ground.get());
    }

    /** The debts of the player who has logged in last, once no server has anything to undo, and the stacks that wait for space. */
    private List<?> reconciledDebts() throws Exception {
        Player player = Collections.max(server.vault().sessions.keySet(), Comparator.comparing(Player::getEntityId));
        InventorySession session = server.vault().sessions.get(player);
        CompletableFuture<List<?>> debts = new CompletableFuture<>();
        // The first run of a task is on the thread that submits it.
        player.scheduler().execute(() -> player.scheduler().submitTask(() -> {
            if (session.awaitsCorrections()) {
                return TaskSchedule.nextTick();
            }
            var owed = session.debts().entrySet().stream().map(debt -> describe(Stacks.stackOf(debt.getKey()), debt.getValue()));
            debts.complete(Stream.concat(owed, describe(server.vault().items.get(player).waiting()).stream()).toList());
            return TaskSchedule.stop();
        }));
        return debts.get(1, TimeUnit.MINUTES);
    }

    private static List<?> describe(List<ItemStack> stacks) {
        return stacks.stream().map(stack -> describe(stack, stack.amount())).toList();
    }

    private static Map<String, ?> describe(ItemStack stack, long count) {
        byte[] bytes = NetworkBuffer.makeArray(ItemStack.NETWORK_TYPE, stack, MinecraftServer.process());
        return Map.of("slot", Base64.getEncoder().encodeToString(bytes), "count", count);
    }

    static List<ItemStack> starterKit() {
        CompoundBinaryTag everyType = CompoundBinaryTag.builder()
                .putByte("byte", (byte) 1)
                .putShort("short", (short) -2)
                .putLong("long", Long.MAX_VALUE)
                .putFloat("float", 0.1f)
                .putDouble("$price", 3)
                .putByteArray("bytes", new byte[] {-1, 2})
                .putIntArray("ints", new int[] {3})
                .putLongArray("longs", new long[] {Long.MIN_VALUE})
                .build();
        return List.of(
                ItemStack.of(Material.DIAMOND, 128),
                ItemStack.of(Material.OAK_LOG, 192),
                ItemStack.of(Material.ENDER_PEARL, 32),
                ItemStack.of(Material.APPLE, 64).without(DataComponents.FOOD),
                ItemStack.of(Material.RAW_IRON, 64).with(DataComponents.CUSTOM_DATA, new CustomData(everyType)),
                ItemStack.of(Material.DIAMOND_SWORD, 3)
                        .withCustomName(Component.text("Excalibur ✨", NamedTextColor.GOLD, TextDecoration.BOLD))
                        .with(DataComponents.DAMAGE, 17)
                        .with(DataComponents.ENCHANTMENTS,
                                new EnchantmentList(Map.of(Enchantment.SHARPNESS, 5, Enchantment.MENDING, 1))),
                ItemStack.of(Material.BOOK, 16)
                        .withCustomName(Component.text("The Long Way"))
                        .withLore(Component.text("Größer, tiefer. ".repeat(400)), Component.text("End", NamedTextColor.RED)));
    }
}
