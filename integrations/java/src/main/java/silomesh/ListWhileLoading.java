package silomesh;

import java.util.AbstractList;
import java.util.List;

/**
 * A list from a node that is still loading. Its type carries that fact through a released record, which can have no
 * further field, and whose patterns would no longer compile with a further component.
 */
final class ListWhileLoading<T> extends AbstractList<T> {
    private final List<T> elements;

    ListWhileLoading(List<T> elements) {
        this.elements = elements;
    }

    @Override
    public T get(int index) {
        return elements.get(index);
    }

    @Override
    public int size() {
        return elements.size();
    }
}
