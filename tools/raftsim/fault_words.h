/* fault_words.h - a server's injected faults as a sentence, for readers who do not know raftctl. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_FAULT_WORDS_H
#define MAILRAFT_TOOLS_RAFTSIM_FAULT_WORDS_H

#include <stddef.h>

/* Turns the text of faults_format(), after a space, such as " 1 cut 2 cut 3 loss=5%", into "its
 * links to servers 1 and 2 are cut; its link to server 3 is impaired (loss=5%)". Cuts the result to
 * `size` bytes. */
void fault_words(const char *faults, char *text, size_t size);

#endif
