/* mailraft_commands.h - optional named commands for a custom state machine.
 *
 * A named command consists of its name, a NUL and arbitrary argument bytes. A table maps names to
 * handlers:
 *
 *     static const struct mailraft_command commands[] = {{"add", add}, {"reset", reset}};
 *
 *     static void apply(void *state, const struct mailraft_entry *entry, const void *command,
 *                       size_t size, struct mailraft_writer *answer)
 *     {
 *         if (!mailraft_command_apply(commands, 2, state, entry, command, size, answer) &&
 *             entry->logged_version > VERSION)
 *             entry->refuse(entry, "unknown command: upgrade this program");
 *     }
 *
 * Callers encode commands with mailraft_command_make. Names persist in the log, so keep the old
 * name in the table when you rename a command. A new command needs a new mailraft_machine.version.
 * Put it last, and leave it out of the count until entry->logged_version has reached that version.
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

/* Encodes the command into `to`, which holds `room` bytes. Returns the encoded size; if that
 * exceeds `room`, nothing was written. `arguments` may be NULL when `size` is 0. */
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

/* Returns the name, which points into `command`, or NULL if it is not a named command. */
static inline const char *mailraft_command_name(const void *command, size_t size)
{
    return size > 0 && memchr(command, '\0', size) != NULL ? (const char *)command : NULL;
}

/* Dispatches the command by name. An unknown or unnamed command changes nothing, and its reply is
 * "unknown command", a space and the name. Returns whether the command was found. */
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
