/* text_file.c - see text_file.h. */
#include "common/text_file.h"

#include <errno.h>
#include <string.h>

#include "common/permissions.h"

enum { FIRST_LINE_SIZE = 8192 };

size_t text_file_bom_size(const char *text, size_t size)
{
    return size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

void text_file_skip_bom(FILE *file)
{
    char start[3];
    size_t size = fread(start, 1, sizeof(start), file);
    for (size_t kept = text_file_bom_size(start, size); size > kept; size--)
        (void)ungetc((u8)start[size - 1], file); /* glibc does not limit this */
}

size_t text_file_trimmed_size(const char *line)
{
    size_t size = strlen(line);
    while (size > 0 && (line[size - 1] == ' ' || line[size - 1] == '\t'))
        size--;
    return size;
}

static bool is_utf16(const char *text, size_t size)
{
    return size >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}

enum error_code text_file_check(const char *name, const char *text, size_t size,
                                struct error *error)
{
    u32 line = 1;
    bool after_cr = false;
    if (is_utf16(text, size))
        return error_set(error, ERROR_FORMAT, "%s:1: the file is UTF-16; expected UTF-8", name);
    for (size_t i = 0; i < size; i++) {
        if (after_cr && strchr(" \t\r\n", text[i]) == NULL)
            return error_set(error, ERROR_FORMAT,
                             "%s:%u: a line ends with CR alone; expected LF or CRLF", name, line);
        line += text[i] == '\n';
        after_cr = text[i] == '\r' || (after_cr && text[i] != '\n');
    }
    return ERROR_NONE;
}

/* Binary OpenPGP begins with a session key packet: its tag, its length and its version. */
static bool is_openpgp(const u8 *bytes)
{
    bool has_long_length = bytes[0] == 0x85 || (bytes[0] == 0xc1 && bytes[1] >= 0xc0);
    bool is_packet = has_long_length || bytes[0] == 0x84 || bytes[0] == 0xc1 || /* a public key */
                     bytes[0] == 0x8c || (bytes[0] == 0xc3 && bytes[1] < 0x80); /* a passphrase */
    u8 version = bytes[has_long_length ? 3 : 2];
    return is_packet && version >= 3 && version <= 6;
}

/* What the file is, if its first line shows that a tool has replaced the content. Otherwise NULL.
 */
static const char *foreign_content(const char text[FIRST_LINE_SIZE])
{
    static const char encrypted[] = "is encrypted. Decrypt it";
    static const char conflict[] = "has a merge conflict. Resolve that";
    static const struct {
        const char *start;
        const char *meaning;
    } headers[] = {
        {"$ANSIBLE_VAULT;", encrypted},
        {"!vault |", encrypted},
        {"age-encryption.org/", encrypted},
        {"Salted__", encrypted},   /* openssl enc */
        {"U2FsdGVkX1", encrypted}, /* the same in Base64 */
        {"-----BEGIN ", "begins with a PEM or PGP header. Decrypt it, or name another file"},
        {"version https://git-lfs.", "is a pointer of Git LFS. Fetch its content"},
        {"<<<<<<< ", conflict},
        {"||||||| ", conflict},
        {">>>>>>> ", conflict}};
    static const char git_crypt[] = "\0GITCRYPT";
    const char *start = text + text_file_bom_size(text, strlen(text));
    start += strspn(start, " \t");
    size_t size = strcspn(start, "\r\n");
    for (size_t i = 0; i < ARRAY_LENGTH(headers); i++) {
        if (strncmp(start, headers[i].start, strlen(headers[i].start)) == 0)
            return headers[i].meaning;
    }
    if (size == 7 && (strspn(start, "<") == size || strspn(start, "=") == size))
        return conflict;
    /* SOPS writes JSON, or one encrypted value on each line. */
    bool is_sops = (size == 1 && start[0] == '{') || strstr(start, "ENC[AES256_GCM,") != NULL;
    bool is_binary =
        memcmp(text, git_crypt, sizeof(git_crypt)) == 0 || is_openpgp((const u8 *)text);
    return is_sops || is_binary ? encrypted : NULL;
}

/* In UTF-8, U+2018 to U+201F and the two guillemets. */
bool text_file_is_curly_quote(const char *at)
{
    const u8 *bytes = (const u8 *)at;
    return (bytes[0] == 0xe2 && bytes[1] == 0x80 && bytes[2] >= 0x98 && bytes[2] <= 0x9f) ||
           (bytes[0] == 0xc2 && (bytes[1] == 0xab || bytes[1] == 0xbb));
}

/* A passphrase may have a word that begins with #, so after a secret only a lone # counts. */
static bool has_comment(const char *line)
{
    return strstr(line, " # ") != nullptr || strstr(line, "\t# ") != nullptr ||
           (line[0] == '#' && strcspn(line, " \t") < text_file_trimmed_size(line));
}

static bool is_quoted(const char *line)
{
    const char *start = line + strspn(line, " \t");
    size_t size = text_file_trimmed_size(start);
    return text_file_is_curly_quote(start) ||
           (size > 1 && strchr("\"'", start[0]) != nullptr && start[size - 1] == start[0]);
}

enum error_code text_file_secret(const char *path, char *secret, size_t secret_size,
                                 struct error *error)
{
    if (text_file_first_line(path, secret, secret_size, error) != ERROR_NONE)
        return error->code;
    if (!has_comment(secret) && !is_quoted(secret))
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG,
                     "%s:1: %s would be part of the secret. Keep only the secret in the file", path,
                     has_comment(secret) ? "the comment" : "the quotes");
}

enum error_code text_file_first_line(const char *path, char *line, size_t line_size,
                                     struct error *error)
{
    char text[FIRST_LINE_SIZE] = "";
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return permissions_fail(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, "open", path);
    int failure = fgets(text, sizeof(text), file) == NULL && ferror(file) ? errno : 0;
    (void)fclose(file);
    if (failure != 0)
        return error_set_errno(error, ERROR_IO, failure, "read %s", path);
    if (is_utf16(text, strlen(text)))
        return error_set(error, ERROR_USAGE, "%s: the file is UTF-16; expected UTF-8", path);
    const char *meaning = foreign_content(text);
    if (meaning != NULL)
        return error_set(error, ERROR_CONFIG, "%s:1: the file %s", path, meaning);
    const char *start = text + text_file_bom_size(text, strlen(text));
    size_t size = strcspn(start, "\r\n");
    if (size >= line_size)
        return error_set(error, ERROR_USAGE, "%s: longer than %zu bytes", path, line_size - 1);
    memcpy(line, start, size);
    line[size] = '\0';
    return ERROR_NONE;
}
