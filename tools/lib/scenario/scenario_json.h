/* scenario_json.h - a parsed scenario as JSON, for players that are not written in C. */
#ifndef MAILRAFT_SIM_SCENARIO_JSON_H
#define MAILRAFT_SIM_SCENARIO_JSON_H

#include <stdio.h>

#include "common/error.h"

/* Parses `text` and writes it in the format that docs/scenarios.md describes.
 * Errors: those of scenario_parse; nothing is written if a line cannot be split into words. */
WARN_UNUSED enum error_code scenario_json_write(const char *text, size_t size, const char *file,
                                                FILE *out, struct error *error);

#endif
