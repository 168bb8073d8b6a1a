/* mailraft_commands.h - commands that have names, for a machine of your own. Leave it out if yours
 * are bytes of another kind: nothing else knows of it.
 *
 * Such a command is its name, a NUL, and its arguments, which are any bytes. A table says what
 * executes each:
 *
 *     static const struct mailraft_command commands[] = {{"add", add}, {"reset", reset}};
 *
 *     static void apply(void *state, const struct mailraft_entry *entry, const void *command,
 *                       size_t size, struct mailraft_writer *answer)
 *     {
 *         mailraft_command_apply(commands, 2, state, entry, command, size, answer);
 *     }
 *
 * and whoever gives one makes it with mailraft_command_make. A name stays in the log for as long as
 * its entries do: to rename a command, keep the old name beside the new one. Add new ones to all
 * servers before anybody gives them, else their states part.
 *
 * Thread: any. There is nothing to link. */
#ifndef MAILRAFT_COMMANDS_H
#define MAILRAFT_COMMANDS_H

#include <string.h>

#include "mailraft_machine.h"

struct mailraft_command {
    const char *name;
    /* As in struct mailraft_machine, without the name. */
    void (*apply)(void *state, const struct mailraft_entry *entry, const void *arguments,
                  size_t size, struct mailraft_writer *answer);
};

/* Writes the command to `to`, which has `room` bytes, as far as they go. Returns its size: if that
 * is more than `room`, it has not been made. `arguments` may be NULL when `size` is 0. */
static inline size_t mailraft_command_make(const char *name, const void *arguments, size_t size,
                                           void *to, size_t room)
{
    size_t name_size = strlen(name) + 1;
    if (room >= name_size + size) {
        memcpy(to, name, name_size);
        if (size > 0)
            memcpy((char *)to + name_size, arguments, size);
    }
    return name_size + size;
}

/* Its name, which lies in the command's own bytes; NULL: it has none, and is no such command. */
static inline const char *mailraft_command_name(const void *command, size_t size)
{
    return size > 0 && memchr(command, '\0', size) != NULL ? (const char *)command : NULL;
}

/* Executes the command by its name. One that is not in the table, or has no name, changes nothing,
 * and is answered with "unknown command", a space and the name. Returns whether it was there. */
static inline bool mailraft_command_apply(const struct mailraft_command *commands, size_t count,
                                          void *state, const struct mailraft_entry *entry,
                                          const void *command, size_t size,
                                          struct mailraft_writer *answer)
{
    const char *name = mailraft_command_name(command, size);
    size_t name_size = name != NULL ? strlen(name) + 1 : 0;
    for (size_t i = 0; name != NULL && i < count; i++) {
        if (strcmp(commands[i].name, name) == 0) {
            commands[i].apply(state, entry, name + name_size, size - name_size, answer);
            return true;
        }
    }
    answer->write(answer, "unknown command ", 16);
    if (name != NULL)
        answer->write(answer, name, name_size - 1);
    return false;
}

#endif
