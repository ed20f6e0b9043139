/* completion: generates a shell's completion script from the tree of commands.
 */
#include "complete_keys.h"

static void add_words(const struct cli *x, const struct cli_command *c,
                      struct buf *out)
{
    for (size_t i = 0; c->children && c->children[i]; i++) {
        buf_printf(out, "%s ", c->children[i]->name);
    }
    for (const struct pflag *f = cli_flags_of(x->program, c); f && f->name;
         f++) {
        buf_printf(out, "--%s ", f->name);
    }
    for (const struct pflag *f = x->global; f->name; f++) {
        buf_printf(out, "--%s ", f->name);
    }
    buf_append_str(out, "--help");
}

/* Appends a `case` branch for each command, with the words that can follow it.
 */
static void add_cases(const struct cli *x, const struct cli_command *c,
                      const char *path, struct buf *out)
{
    buf_printf(out, "    '%s') words='", path);
    add_words(x, c, out);
    buf_append_str(out, "' ;;\n");
    for (size_t i = 0; c->children && c->children[i]; i++) {
        struct buf below = BUF_INIT(4096);
        buf_printf(&below, "%s %s", path, c->children[i]->name);
        buf_append_byte(&below, 0);
        add_cases(x, c->children[i], (char *)below.data, out);
        buf_release(&below);
    }
}

static void add_paths(const struct cli_command *c, const char *path,
                      struct buf *out)
{
    for (size_t i = 0; c->children && c->children[i]; i++) {
        struct buf below = BUF_INIT(4096);
        buf_printf(&below, "%s %s", path, c->children[i]->name);
        buf_append_byte(&below, 0);
        buf_printf(out, "%s'%s'", out->size ? "|" : "", (char *)below.data);
        add_paths(c->children[i], (char *)below.data, out);
        buf_release(&below);
    }
}

/* Appends a single-quoted string for fish. */
static void add_quoted(const char *text, struct buf *out)
{
    buf_append_byte(out, '\'');
    for (; *text; text++) {
        if (*text == '\'' || *text == '\\') {
            buf_append_byte(out, '\\');
        }
        buf_append_byte(out, (uint8_t)*text);
    }
    buf_append_byte(out, '\'');
}

static void add_fish_flags(const struct cli *x, const struct pflag *flags,
                           const char *path, struct buf *out)
{
    for (const struct pflag *f = flags; f && f->name; f++) {
        buf_printf(out, "complete -c %s -l %s", x->program, f->name);
        if (f->shorthand) {
            buf_printf(out, " -s %c", f->shorthand);
        }
        if (f->kind != PFLAG_BOOL) {
            buf_append_str(out, " -r");
        }
        if (path) {
            buf_printf(out, " -n \"__%s_at '%s'\"", x->program, path);
        }
        buf_append_str(out, " -d ");
        add_quoted(f->help, out);
        buf_append_byte(out, '\n');
    }
}

/* Appends a `complete` line for each word that can follow the command. */
static void add_fish(const struct cli *x, const struct cli_command *c,
                     const char *path, struct buf *out)
{
    add_fish_flags(x, cli_flags_of(x->program, c), path, out);
    for (size_t i = 0; c->children && c->children[i]; i++) {
        const struct cli_command *child = c->children[i];
        buf_printf(out, "complete -c %s -n \"__%s_at '%s'\" -f -a %s -d ",
                   x->program, x->program, path, child->name);
        add_quoted(child->summary, out);
        buf_append_byte(out, '\n');
        struct buf below = BUF_INIT(4096);
        buf_printf(&below, "%s %s", path, child->name);
        buf_append_byte(&below, 0);
        add_fish(x, child, (char *)below.data, out);
        buf_release(&below);
    }
}

static void print_fish(struct cli *x)
{
    struct buf out = BUF_INIT(1 << 20);
    struct buf paths = BUF_INIT(1 << 20);
    add_paths(x->root, "", &paths);
    for (size_t i = 0; i < paths.size; i++) {
        if (paths.data[i] == '|') {
            paths.data[i] = ' ';
        }
    }
    buf_printf(&out,
               "function __%s_at\n"
               "    set -l path ''\n"
               "    for word in (commandline -opc)[2..-1]\n"
               "        if contains -- \"$path $word\" %.*s\n"
               "            set path \"$path $word\"\n"
               "        end\n"
               "    end\n"
               "    test \"$path\" = \"$argv[1]\"\n"
               "end\n",
               x->program, (int)paths.size, (char *)paths.data);
    add_fish(x, x->root, "", &out);
    add_fish_flags(x, x->global, NULL, &out);
    if (!cli_emulates_etcd(x)) {
        buf_printf(&out,
                   "complete -c %s -f -a '(%s completion keys -- "
                   "(commandline -cp) 2>/dev/null </dev/null)'\n",
                   x->program, x->program);
    }
    buf_printf(&out, "complete -c %s -s h -l help -d 'Shows the help'\n",
               x->program);
    buf_release(&paths);
    cli_print_buf(&out);
}

/* Appends the completion of keys by the program itself. */
static void add_keys(const struct cli *x, struct buf *out)
{
    buf_append_str(out, "    case \"$at\" in\n    ");
    cli_complete_keys_paths(out);
    buf_printf(out,
               ") ;;\n"
               "    *) return ;;\n"
               "    esac\n"
               "    case $cur in -*) return ;; esac\n"
               "    COMPREPLY=()\n"
               "    while IFS= read -r i; do\n"
               "        COMPREPLY+=(\"$i\")\n"
               "    done < <(%s completion keys -- "
               "\"${COMP_LINE:0:$COMP_POINT}\" \"$cur\" "
               "2>/dev/null </dev/null)\n"
               "    case ${COMPREPLY[0]} in\n"
               "    */) compopt -o nospace 2>/dev/null ;;\n"
               "    esac\n",
               x->program);
}

/* No variable of the script is named `path`, because that is PATH in zsh. */
static void print_script(struct cli *x, bool zsh)
{
    struct buf out = BUF_INIT(1 << 20);
    struct buf paths = BUF_INIT(1 << 20);
    add_paths(x->root, "", &paths);
    if (zsh) {
        buf_printf(&out,
                   "#compdef %s\n"
                   "autoload -U +X bashcompinit && bashcompinit\n",
                   x->program);
    }
    buf_printf(&out,
               "_%s() {\n"
               "    local cur=${COMP_WORDS[COMP_CWORD]} at= words= i\n"
               "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
               "        case \"$at ${COMP_WORDS[i]}\" in\n"
               "        %.*s)\n"
               "            at=\"$at ${COMP_WORDS[i]}\" ;;\n"
               "        esac\n"
               "    done\n"
               "    case \"$at\" in\n",
               x->program, (int)paths.size, (char *)paths.data);
    add_cases(x, x->root, "", &out);
    buf_append_str(&out, "    esac\n"
                         "    COMPREPLY=($(compgen -W \"$words\" -- "
                         "\"$cur\"))\n");
    if (!cli_emulates_etcd(x)) {
        add_keys(x, &out);
    }
    buf_printf(&out,
               "}\n"
               "complete -o default -F _%s %s\n",
               x->program, x->program);
    if (zsh) {
        /* zsh autoloads a file in fpath at the first completion, which this
         * first run must already handle. */
        buf_printf(&out,
                   "[ \"$funcstack[1]\" != _%s ] ||"
                   " _bash_complete -o default -F _%s\n",
                   x->program, x->program);
    }
    buf_release(&paths);
    cli_print_buf(&out);
}

void cli_run_completion(struct cli *x, int argc, char **argv)
{
    if (argc && strcmp(argv[0], "keys") == 0 && !cli_emulates_etcd(x)) {
        cli_complete_keys(x, argc - 1, argv + 1);
        return;
    }
    if (argc != 1) {
        cli_exit(CLI_EXIT_ERROR, "accepts 1 arg(s), received %d", argc);
    }
    bool zsh = strcmp(argv[0], "zsh") == 0;
    if (strcmp(argv[0], "fish") == 0) {
        print_fish(x);
        return;
    }
    if (!zsh && strcmp(argv[0], "bash") != 0) {
        bool known = strcmp(argv[0], "powershell") == 0;
        cli_exit(CLI_EXIT_ERROR,
                 known ? "%s is not supported; use bash, zsh or fish"
                       : "invalid argument \"%s\" for \"completion\"",
                 argv[0]);
    }
    print_script(x, zsh);
}

const struct cli_command cli_completion = {
    .name = "completion",
    .arguments = "[bash|zsh|fish]",
    .summary = "Prints a shell completion script",
    .details = "Prints a shell completion script.\n\n  source <(cofrectl "
               "completion bash)\n  cofrectl completion fish | source\n\nThe "
               "packages install these scripts in the standard locations.\n",
    .group = "Utility commands",
    .parent = &cli_root,
    .run = cli_run_completion,
};
