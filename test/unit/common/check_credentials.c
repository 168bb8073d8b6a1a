/* check_credentials.c - where tools find who asks, and which of the places counts. */
#include "common/credentials.h"

#include <stdlib.h>
#include <string.h>

#include "test/unit/support/directory.h"
#include "test/unit/support/unit.h"

static void forget(void)
{
    (void)unsetenv("MAILRAFT_USER");
    (void)unsetenv("REDISCLI_AUTH");
    (void)unsetenv("MAILRAFT_PASSWORD_FILE");
}

START_TEST(find__environment_then_file_then_configuration)
{
    struct credentials found;
    struct error error;
    char path[1100];
    char *root = directory_make();
    snprintf(path, sizeof(path), "%s/password", root);
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_ge(fputs("of the file\nand more\n", file), 0);
    ck_assert_int_eq(fclose(file), 0);
    forget();
    ck_assert_int_eq(credentials_find(&found, NULL, &error), ERROR_NONE);
    ck_assert(!found.are_given);
    ck_assert_int_eq(credentials_find(&found, "", &error), ERROR_NONE);
    ck_assert(!found.are_given);
    ck_assert_int_eq(credentials_find(&found, "of the configuration", &error), ERROR_NONE);
    ck_assert(found.are_given);
    ck_assert_str_eq(found.user, "default");
    ck_assert_str_eq(found.password, "of the configuration");
    ck_assert_int_eq(setenv("MAILRAFT_PASSWORD_FILE", path, 1), 0);
    ck_assert_int_eq(credentials_find(&found, "of the configuration", &error), ERROR_NONE);
    ck_assert_str_eq(found.password, "of the file");
    ck_assert_int_eq(setenv("REDISCLI_AUTH", "of the environment", 1), 0);
    ck_assert_int_eq(setenv("MAILRAFT_USER", "somebody", 1), 0);
    ck_assert_int_eq(credentials_find(&found, "of the configuration", &error), ERROR_NONE);
    ck_assert_str_eq(found.user, "somebody");
    ck_assert_str_eq(found.password, "of the environment");
    forget();
    directory_remove(root);
}
END_TEST

START_TEST(find__says_what_is_wrong_but_not_the_password)
{
    struct credentials found;
    struct error error;
    char password[CREDENTIAL_SIZE + 1];
    forget();
    ck_assert_int_eq(setenv("MAILRAFT_PASSWORD_FILE", "/nowhere/password", 1), 0);
    ck_assert_int_eq(credentials_find(&found, NULL, &error), ERROR_MISSING);
    ck_assert_ptr_nonnull(strstr(error.text, "/nowhere/password"));
    memset(password, 'x', sizeof(password) - 1);
    password[sizeof(password) - 1] = '\0';
    ck_assert_int_eq(setenv("REDISCLI_AUTH", password, 1), 0);
    ck_assert_int_eq(credentials_find(&found, NULL, &error), ERROR_USAGE);
    ck_assert_ptr_null(strstr(error.text, "xxx"));
    forget();
}
END_TEST

UNIT_MAIN("credentials")
