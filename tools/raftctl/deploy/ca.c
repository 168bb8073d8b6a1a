/* ca.c - see ca.h. */
#include "tools/raftctl/deploy/ca.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>

enum { CA_DAYS = 3650, SERVER_DAYS = 365 };

struct identity {
    X509 *certificate;
    EVP_PKEY *key;
};

static void identity_deinit(const struct identity *identity)
{
    X509_free(identity->certificate);
    EVP_PKEY_free(identity->key);
}

static bool extend(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

/* The validity begins a day ago, because the hosts' clocks may be behind this one. */
static bool identity_init(struct identity *identity, const char *subject, int days)
{
    u64 serial = 0;
    X509 *made = X509_new();
    *identity = (struct identity){made, EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256")};
    return made != NULL && identity->key != NULL && X509_set_version(made, X509_VERSION_3) == 1 &&
           RAND_bytes((u8 *)&serial, sizeof(serial)) == 1 &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial | 1) == 1 &&
           X509_time_adj_ex(X509_getm_notBefore(made), -1, 0, NULL) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(made), days, 0, NULL) != NULL &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_ASC,
                                      (const u8 *)subject, -1, -1, 0) == 1 &&
           X509_set_pubkey(made, identity->key) == 1 &&
           extend(made, made, NID_subject_key_identifier, "hash");
}

static bool drain(BIO *from, struct buffer *to)
{
    char chunk[512];
    for (int size; (size = BIO_read(from, chunk, sizeof(chunk))) > 0;)
        buffer_append(to, chunk, (size_t)size);
    return BIO_ctrl_pending(from) == 0;
}

static bool sign(const struct identity *subject, const struct identity *issuer,
                 struct buffer *certificate, struct buffer *key)
{
    X509 *made = subject->certificate;
    BIO *text = BIO_new(BIO_s_mem());
    bool done = text != NULL &&
                X509_set_issuer_name(made, X509_get_subject_name(issuer->certificate)) == 1 &&
                X509_sign(made, issuer->key, EVP_sha256()) > 0 &&
                PEM_write_bio_X509(text, made) == 1 && drain(text, certificate) &&
                PEM_write_bio_PrivateKey(text, subject->key, NULL, NULL, 0, NULL, NULL) == 1 &&
                drain(text, key);
    BIO_free(text);
    return done;
}

static enum error_code fail(const char *subject, struct error *error)
{
    char reason[256];
    ERR_error_string_n(ERR_peek_last_error(), reason, sizeof(reason));
    return error_set(error, ERROR_SYSTEM, "create the certificate of %s: %s", subject, reason);
}

enum error_code ca_generate(struct ca *ca, const char *subject, struct error *error)
{
    struct identity root;
    bool done = identity_init(&root, subject, CA_DAYS) &&
                extend(root.certificate, NULL, NID_basic_constraints, "critical,CA:TRUE") &&
                extend(root.certificate, NULL, NID_key_usage, "critical,keyCertSign,cRLSign") &&
                sign(&root, &root, &ca->certificates, &ca->key);
    identity_deinit(&root);
    return done ? ERROR_NONE : fail(subject, error);
}

static enum error_code load(const struct ca *ca, struct identity *root, struct error *error)
{
    char no_passphrase[] = "";
    BIO *text = BIO_new_mem_buf(ca->key.data, (int)ca->key.size);
    root->key = text != NULL ? PEM_read_bio_PrivateKey(text, NULL, NULL, no_passphrase) : NULL;
    BIO_free(text);
    if (root->key == NULL)
        return error_set(error, ERROR_CONFIG, "ca.key: expected an unencrypted private key");
    text = BIO_new_mem_buf(ca->certificates.data, (int)ca->certificates.size);
    do {
        X509_free(root->certificate);
        root->certificate = text != NULL ? PEM_read_bio_X509(text, NULL, NULL, NULL) : NULL;
    } while (root->certificate != NULL &&
             X509_check_private_key(root->certificate, root->key) != 1);
    BIO_free(text);
    if (root->certificate == NULL)
        return error_set(error, ERROR_CONFIG, "ca.key matches no certificate in ca.crt");
    if (X509_cmp_current_time(X509_get0_notAfter(root->certificate)) <= 0)
        return error_set(error, ERROR_CONFIG,
                         "ca.crt has expired: see changes.md#change-the-token-or-the-ca");
    return ERROR_NONE;
}

enum error_code ca_issue(const struct ca *ca, const char *subject, const char *names,
                         struct buffer *pem, struct error *error)
{
    struct identity root = {0};
    struct identity leaf = {0};
    enum error_code code = load(ca, &root, error);
    if (code == ERROR_NONE &&
        !(identity_init(&leaf, subject, SERVER_DAYS) &&
          extend(leaf.certificate, NULL, NID_basic_constraints, "critical,CA:FALSE") &&
          extend(leaf.certificate, NULL, NID_key_usage, "critical,digitalSignature") &&
          extend(leaf.certificate, NULL, NID_ext_key_usage, "serverAuth,clientAuth") &&
          extend(leaf.certificate, NULL, NID_subject_alt_name, names) &&
          extend(leaf.certificate, root.certificate, NID_authority_key_identifier,
                 "keyid,issuer") &&
          sign(&leaf, &root, pem, pem)))
        code = fail(subject, error);
    identity_deinit(&leaf);
    identity_deinit(&root);
    return code;
}

bool ca_file_has_names(const char *path, const char *names)
{
    BIO *file = BIO_new_file(path, "r");
    X509 *found = file != NULL ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    X509_EXTENSION *wanted = X509V3_EXT_nconf_nid(NULL, NULL, NID_subject_alt_name, names);
    int position = found != NULL ? X509_get_ext_by_NID(found, NID_subject_alt_name, -1) : -1;
    bool same = wanted != NULL && position >= 0 &&
                ASN1_STRING_cmp(X509_EXTENSION_get_data(X509_get_ext(found, position)),
                                X509_EXTENSION_get_data(wanted)) == 0;
    X509_EXTENSION_free(wanted);
    X509_free(found);
    BIO_free(file);
    return same;
}

bool ca_random_hex(char *text, size_t byte_count)
{
    for (size_t i = 0; i < byte_count; i++) {
        u8 byte;
        if (RAND_bytes(&byte, 1) != 1)
            return false;
        (void)snprintf(text + 2 * i, 3, "%02x", byte);
    }
    return true;
}
