# help.awk - a manual page of what a program says when it is asked for --help:
#
#     ARGP_HELP_FMT=rmargin=10000 raftd --help | awk -f help.awk -v name=raftd -v version=VERSION
#
# With so wide a margin each option and paragraph is one line. Lines that are indented or have columns
# stand as they are; a paragraph "Exit status: ..." becomes a section.

function escape(line) {
    gsub(/\\/, "\\e", line)
    gsub(/-/, "\\-", line)
    return line ~ /^[.']/ ? "\\&" line : line
}
function section(title) {
    verbatim(0)
    print ".SH " title
    in_options = title == "OPTIONS"
}
function verbatim(on) {
    if (on != is_verbatim)
        print on ? ".PP\n.nf" : ".fi"
    is_verbatim = on
}
# "  -c, --config=FILE          the configuration": the text begins behind three blanks.
function option(line,    at) {
    sub(/^ +/, "", line)
    at = match(line, /   */)
    if (!in_options)
        section("OPTIONS")
    print ".TP\n.B " escape(at ? substr(line, 1, at - 1) : line)
    awaits_text = !at
    if (at)
        print escape(substr(line, at + RLENGTH))
}

/^(Usage:|  or: ) / {
    sub(/^(Usage:|  or: ) */, "")
    usage[++usages] = $0
    next
}
# The first line names the page, by its first sentence.
!summary && $0 != "" {
    sub("^" name " - ", "")
    summary = $0
    sub(/\. .*|\.$/, "", summary)
    printf ".TH %s 1 \"\" \"mailraft %s\" \"mailraft\"\n", toupper(name), version
    print ".ad l" # troff cannot justify a long list of choices
    printf ".SH NAME\n%s \\- %s\n.SH SYNOPSIS\n.nf\n", name, escape(tolower(substr(summary, 1, 1)) substr(summary, 2))
    for (i = 1; i <= usages; i++)
        print escape(usage[i])
    print ".fi"
    section("DESCRIPTION")
}
/^Mandatory or optional arguments to long options/ { next }
# After long names, the description is on the next line.
awaits_text && /^        / { awaits_text = 0; sub(/^ +/, ""); print escape($0); next }
{ awaits_text = 0 }
/^ +-/ { verbatim(0); option($0); after_options = 1; next }
/^ [A-Z].*:$/ { verbatim(0); if (!in_options) section("OPTIONS"); print ".SS " escape(substr($0, 2)); next }
$0 == "" { if (is_verbatim) print ""; else blank = 1; next }
/^(Commands|Examples|Signals|Environment):$/ { section(toupper(substr($0, 1, length($0) - 1))); blank = 0; next }
/^Exit status: / {
    section("EXIT STATUS")
    sub(/^Exit status: /, "")
    status = 1
}
{
    if (in_options && after_options && $0 !~ /^ /)
        section("NOTES")
    verbatim($0 ~ /^ |[^.]   *[^ ]/ && !status)
    if (blank && !is_verbatim && !status)
        print ".PP"
    blank = 0
    print escape($0)
}
END {
    section("SEE ALSO")
    print name == "raftd" ? ".BR cluster.conf (5)," : ".BR raftd (1),\n.BR cluster.conf (5),"
    print ".BR raftctl (1)"
}
