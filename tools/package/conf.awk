# conf.awk - the manual page of cluster.conf, made of the file itself: a comment explains the keys that
# stand right below it; "---- a heading ---" begins a section.
#
#     awk -f conf.awk -v version=VERSION cluster.conf

function escape(line) {
    gsub(/\\/, "\\e", line)
    gsub(/-/, "\\-", line)
    gsub(/"/, "\\(dq", line)
    return line ~ /^[.']/ ? "\\&" line : line
}
function verbatim(on) {
    if (on != is_verbatim)
        print on ? ".PP\n.nf" : ".fi\n.PP"
    is_verbatim = on
}
function tell(    i) {
    for (i = 1; i <= lines; i++) {
        if (line[i] == "") {
            verbatim(0)
            print ".PP"
            continue
        }
        verbatim(line[i] ~ /^    /)
        print escape(line[i])
    }
    verbatim(0)
    lines = 0
}
# The keys that a comment explains, and then the comment, indented below them.
function tell_keys(    i) {
    if (!keys)
        return
    for (i = 1; i <= keys; i++)
        print (i == 1 ? ".TP\n" : ".TQ\n") ".B " escape(key[i])
    print ".RS"
    tell()
    print ".RE"
    keys = 0
}

BEGIN {
    printf ".TH CLUSTER.CONF 5 \"\" \"mailraft %s\" \"mailraft\"\n", version
    print ".SH NAME\ncluster.conf \\- the configuration of a cluster of mailraft servers\n.SH DESCRIPTION"
}
NR == 1 { next }
/^# ---- .* -+$/ {
    tell_keys()
    tell()
    gsub(/^# -+ | -+$/, "")
    print ".SH " toupper($0)
    next
}
/^#?[a-z][a-z-]* / {
    sub(/^#/, "")
    key[++keys] = $0
    next
}
/^#/ {
    tell_keys()
    sub(/^# ?/, "")
    line[++lines] = $0
    next
}
{
    if (keys)
        tell_keys()
    else
        tell()
}
END {
    tell_keys()
    print ".SH SEE ALSO\n.BR raftd (1),\n.BR raftctl (1)"
}
