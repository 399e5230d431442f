package silomesh;

/** The states of an {@link InventorySession}, and the steps between them. */
enum SessionPhase {
    /** No stored save leads to this session yet, so a crash could not undo a move. */
    OPENING,
    OPEN,
    /** The inventory is gone, and the moves in flight are ending. */
    RELEASING,
    /** The outcome of a move is unknown. A later position would include it, so nothing more is booked. */
    IN_DOUBT,
    /** A later session has loaded the engine's save, and this one's thread has yet to end it. */
    REPLACED,
    ENDED;

    enum Step {
        /** The first save is confirmed, which may be after any other step. */
        SAVED,
        RELEASE,
        DOUBT,
        /** Another thread takes this step, so it can precede any other. */
        REPLACE,
        END
    }

    /** Throws if the step cannot happen in this phase. */
    SessionPhase after(Step step) {
        SessionPhase next = switch (step) {
            case SAVED -> this == OPENING ? OPEN : this;
            case RELEASE -> this == OPENING || this == OPEN ? RELEASING : this == REPLACED ? this : null;
            case DOUBT -> this == OPEN || this == RELEASING ? IN_DOUBT : this == REPLACED ? this : null;
            case REPLACE -> this == ENDED ? this : REPLACED;
            case END -> this == ENDED ? null : ENDED;
        };
        if (next == null) {
            throw new IllegalStateException("a session that is " + this + " cannot take the step " + step);
        }
        return next;
    }

    boolean booksMoves() {
        return this == OPEN || this == RELEASING;
    }
}
