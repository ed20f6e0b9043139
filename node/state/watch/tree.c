/*
 * An interval tree of watched ranges: an AVL tree ordered by (key, end). Each
 * node stores the greatest end in its subtree for each audience, so that a
 * search for the ranges that contain a key skips subtrees that end before it.
 * Recursion depth is the height of the tree, at most 1.45 log2(n).
 */
#include "internal.h"

/* An end of "\0" means no end: the range is open. */
static bool is_open_end(struct slice end)
{
    return end.size == 1 && end.data[0] == 0;
}

static int compare_ends(struct slice a, struct slice b)
{
    if (is_open_end(a) || is_open_end(b)) {
        return is_open_end(a) - is_open_end(b);
    }
    return slice_cmp(a, b);
}

static int watch_tree_compare(const struct watch_group *g, struct slice key,
                              struct slice end)
{
    int c = slice_cmp(key, g->key);
    return c ? c : compare_ends(end, g->end);
}

static int height(const struct watch_group *g)
{
    return g ? g->height : 0;
}

static const struct watch_group *later_of(const struct watch_group *a,
                                          const struct watch_group *b)
{
    return a == NULL || (b && compare_ends(b->end, a->end) > 0) ? b : a;
}

static void update(struct watch_group *g)
{
    int left = height(g->left), right = height(g->right);
    g->height = (left > right ? left : right) + 1;
    for (int i = 0; i < WATCH_AUDIENCES; i++) {
        const struct watch_group *last = list_empty(&g->watchers[i]) ? NULL : g;
        last = later_of(last, g->left ? g->left->last[i] : NULL);
        g->last[i] = later_of(last, g->right ? g->right->last[i] : NULL);
    }
}

static struct watch_group *rotate_right(struct watch_group *g)
{
    struct watch_group *top = g->left;
    g->left = top->right;
    top->right = g;
    update(g);
    update(top);
    return top;
}

static struct watch_group *rotate_left(struct watch_group *g)
{
    struct watch_group *top = g->right;
    g->right = top->left;
    top->left = g;
    update(g);
    update(top);
    return top;
}

static struct watch_group *balance(struct watch_group *g)
{
    update(g);
    int balance_factor = height(g->left) - height(g->right);
    if (balance_factor > 1) {
        if (height(g->left->left) < height(g->left->right)) {
            g->left = rotate_left(g->left);
        }
        return rotate_right(g);
    }
    if (balance_factor < -1) {
        if (height(g->right->right) < height(g->right->left)) {
            g->right = rotate_right(g->right);
        }
        return rotate_left(g);
    }
    return g;
}

struct watch_group *watch_tree_find(struct watch_group *root, struct slice key,
                                    struct slice end)
{
    while (root) {
        int c = watch_tree_compare(root, key, end);
        if (c == 0) {
            return root;
        }
        root = c < 0 ? root->left : root->right;
    }
    return NULL;
}

struct watch_group *watch_tree_insert(struct watch_group *root,
                                      struct watch_group *g)
{
    if (!root) {
        g->left = g->right = NULL;
        update(g);
        return g;
    }
    if (watch_tree_compare(root, g->key, g->end) < 0) {
        root->left = watch_tree_insert(root->left, g);
    } else {
        root->right = watch_tree_insert(root->right, g);
    }
    return balance(root);
}

static struct watch_group *take_first(struct watch_group *root,
                                      struct watch_group **ret_first)
{
    if (!root->left) {
        *ret_first = root;
        return root->right;
    }
    root->left = take_first(root->left, ret_first);
    return balance(root);
}

struct watch_group *watch_tree_remove(struct watch_group *root,
                                      struct watch_group *g)
{
    int c = watch_tree_compare(root, g->key, g->end);
    if (c < 0) {
        root->left = watch_tree_remove(root->left, g);
        return balance(root);
    }
    if (c > 0) {
        root->right = watch_tree_remove(root->right, g);
        return balance(root);
    }
    if (!root->left || !root->right) {
        return root->left ? root->left : root->right;
    }
    struct watch_group *top;
    struct watch_group *right = take_first(root->right, &top);
    top->left = root->left;
    top->right = right;
    return balance(top);
}

void watch_tree_refresh(struct watch_group *root, const struct watch_group *g)
{
    if (root != g) {
        bool is_left = watch_tree_compare(root, g->key, g->end) < 0;
        watch_tree_refresh(is_left ? root->left : root->right, g);
    }
    update(root);
}

void watch_tree_stab(struct watch_group *root, enum watch_audience audience,
                     struct slice key,
                     void (*found)(void *ctx, struct watch_group *g), void *ctx)
{
    while (root && root->last[audience]) {
        struct slice greatest = root->last[audience]->end;
        if (!is_open_end(greatest) && slice_cmp(key, greatest) >= 0) {
            return; /* all ranges in this subtree end at or before the key */
        }
        watch_tree_stab(root->left, audience, key, found, ctx);
        if (slice_cmp(key, root->key) < 0) {
            return; /* this range and all to the right begin after the key */
        }
        if (!list_empty(&root->watchers[audience]) &&
            (is_open_end(root->end) || slice_cmp(key, root->end) < 0)) {
            found(ctx, root);
        }
        root = root->right;
    }
}
