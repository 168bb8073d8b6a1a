# man.awk - a manual page of a header: awk -f man.awk -v name=mailraft -v version=VERSION mailraft.h
#
# A comment at the left becomes text, what follows it until the next empty line stands as it is, and
# "---- a heading ----" is one. In comments, lines that are indented further stand as they are, too.

function escape(line) {
    gsub(/\\/, "\\e", line)
    gsub(/-/, "\\-", line)
    return line ~ /^[.']/ ? "\\&" line : line
}
function verbatim(on) {
    if (on != is_verbatim)
        print on ? ".RS 4\n.nf" : ".fi\n.RE"
    is_verbatim = on
}
function tell(line) {
    if (line == "") {
        verbatim(0)
        print ".PP"
        return
    }
    verbatim(line ~ /^    /)
    print escape(line)
}

BEGIN {
    printf ".TH %s 3 \"\" \"mailraft %s\"\n", toupper(name), version
}
/^#(ifndef|ifdef|endif|include)|^#define [A-Z_]*_H$|^extern "C"|^}$/ && !in_code { next }
# The first comment: its first line names the page.
NR == 1 {
    sub(/^\/\* [^ ]* - /, "")
    summary = $0
    sub(/\.$/, "", summary)
    printf ".SH NAME\n%s \\- %s\n.SH SYNOPSIS\n.B #include <%s.h>\n.SH DESCRIPTION\n", name, summary, name
    in_comment = 1
    next
}
/^\/\* ---- .* ---- \*\/$/ {
    verbatim(0)
    gsub(/^\/\* ---- | ---- \*\/$/, "")
    print ".SH " toupper($0)
    next
}
/^\/\*/ && !in_code { in_comment = 1; print ".PP"; sub(/^\/\* ?/, "") }
in_comment {
    ends = $0 ~ /\*\/$/
    sub(/ ?\*\/$/, "")
    sub(/^ \* ?/, "")
    if (!ends || $0 != "")
        tell($0)
    if (ends) {
        in_comment = 0
        verbatim(0)
    }
    next
}
$0 == "" { verbatim(0); in_code = 0; next }
{
    if (!in_code)
        print ".PP"
    in_code = 1
    verbatim(1)
    print escape($0)
}
END { verbatim(0) }
