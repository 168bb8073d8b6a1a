# complete.awk - completes a program's command line in a shell, made of what it says when it is asked for
# --help, and each of its commands, too:
#
#     awk -f complete.awk -v program=raftctl -v shell=bash     (or zsh)
#
# reads these texts, each below a line "@ COMMAND", and that of the program itself below "@".

function quote(text) { gsub(/'/, "'\\''", text); return "'" text "'" }

# Of "per-state (default), dispatch or step" the three words; "" where there is no such row.
function choices(text,    row) {
    gsub(/ \([^)]*\)/, "", text)
    if (!match(text, /[a-z-]+(, [a-z-]+)*,? or [a-z-]+/))
        return ""
    row = substr(text, RSTART, RLENGTH)
    gsub(/,? or |, /, " ", row)
    return row
}
function kind(name, text) {
    if (name ~ /^(FILE|PAGE|TRACE)/)
        return "file"
    if (name ~ /^DIR/)
        return "directory"
    return name ~ /^(NAME|LEVEL|FORMAT|D)$/ ? choices(text) : ""
}
# "-c, --config=FILE  the configuration"
function take_option(line,    at, head, text, names, count, i, value, optional) {
    sub(/^ +/, "", line)
    at = match(line, /  +/)
    head = at ? substr(line, 1, at - 1) : line
    text = at ? substr(line, at + RLENGTH) : ""
    value = ""
    if (match(head, /\[?[= ][[{"A-Z].*$/)) {
        value = substr(head, RSTART)
        head = substr(head, 1, RSTART - 1)
    }
    optional = value ~ /^\[/
    gsub(/\[|\]|[=., ]/, "", value)
    count = split(head, names, /, /)
    for (i = 1; i <= count; i++) {
        at = ++options[command]
        option[command, at] = names[i]
        help[command, at] = text
        takes[command, at] = optional ? "" : value
        values[command, at] = optional ? "" : kind(value, text)
    }
}
function take_word(name, text) {
    if ((command, name) in seen)
        return
    seen[command, name] = 1
    word[command, ++words[command]] = name
    about[command, words[command]] = text
}

/^@/ { command = $2; commands[++count] = command; next }
/^(Usage:|  or: )/ {
    sub(/^(Usage:|  or: ) */, "")
    files[command] = files[command] || /(FILE|DIR|PAGE|TRACE)/
    sub(/ \[OPTION\.\.\.\]/, "")
    $0 = $0
    at = command == "" ? 2 : 3
    if ($at ~ /^[a-z]+$/)
        take_word($at, "")
    else if ($at ~ /FILE|DIR/)
        direct[command] = 1
    next
}
/^ +-/ { take_option($0); next }
/^  [a-z][a-z-]* / && command == "" && $1 != program {
    text = match($0, /   */) && match(substr($0, 3), /   */) ? substr($0, 2 + RSTART + RLENGTH) : ""
    take_word($1, text)
}

function join(what, wanted,    i, text) {
    for (i = 1; i <= options[what]; i++)
        if (wanted == "" || (wanted == "takes" ? takes[what, i] != "" : values[what, i] == wanted))
            text = text (text == "" ? "" : " ") option[what, i]
    return text
}
function all_words(what, separator,    i, text) {
    for (i = 1; i <= words[what]; i++)
        text = text (i == 1 ? "" : separator) word[what, i]
    return text
}

function say_bash(    i, j, what, rest) {
    print "# Completes the command line of " program " in bash. Made of its --help."
    print "_" program "() {"
    print "    local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]} command=''"
    print "    COMPREPLY=()"
    print "    if [[ $cur == '=' ]]; then"
    print "        cur=''"
    print "    elif [[ $prev == '=' ]]; then"
    print "        prev=${COMP_WORDS[COMP_CWORD - 2]}"
    print "    fi"
    if (count > 1) {
        print "    local i"
        print "    for ((i = 1; i < COMP_CWORD; i++)); do"
        print "        case ${COMP_WORDS[i]} in"
        print "        " all_words("", " | ") ") command=${COMP_WORDS[i]}; break ;;"
        print "        esac"
        print "    done"
    }
    print "    case $command:$prev in"
    for (i = 1; i <= count; i++) {
        what = commands[i]
        for (j = 1; j <= options[what]; j++) {
            if (takes[what, j] == "")
                continue
            printf "    %s:%s) ", what, option[what, j]
            if (values[what, j] == "file" || values[what, j] == "directory")
                printf "mapfile -t COMPREPLY < <(compgen -%s -- \"$cur\"); ", \
                    values[what, j] == "file" ? "f" : "d"
            else if (values[what, j] != "")
                printf "mapfile -t COMPREPLY < <(compgen -W %s -- \"$cur\"); ", quote(values[what, j])
            print "return ;;"
        }
    }
    print "    esac"
    print "    case $command:$cur in"
    for (i = 1; i <= count; i++) {
        what = commands[i]
        print "    " what ":-*) mapfile -t COMPREPLY < <(compgen -W " quote(join(what, "")) " -- \"$cur\") ;;"
        rest = (files[what] ? " -f" : "") (words[what] ? " -W " quote(all_words(what, " ")) : "")
        if (rest != "")
            print "    " what ":*) mapfile -t COMPREPLY < <(compgen" rest " -- \"$cur\") ;;"
    }
    print "    esac"
    print "}"
    print "complete -o filenames -F _" program " " program
}

function zsh_text(text) {
    gsub(/\\/, "\\\\", text)
    gsub(/\[/, "\\[", text)
    gsub(/\]/, "\\]", text)
    gsub(/:/, "\\:", text)
    return text
}
function zsh_option(what, i,    spec, value) {
    spec = option[what, i]
    value = values[what, i]
    if (takes[what, i] != "")
        spec = spec (spec ~ /^--/ ? "=" : "+")
    spec = "*" spec "[" zsh_text(help[what, i]) "]"
    if (takes[what, i] != "")
        spec = spec ":" zsh_text(takes[what, i]) ":" \
            (value == "file" ? "_files" : value == "directory" ? "_files -/" : value != "" ? "(" value ")" : "")
    return quote(spec)
}
function say_zsh(    i, j, what, rest) {
    print "#compdef " program
    print "# Completes the command line of " program " in zsh. Made of its --help."
    print "local word command="
    if (count > 1) {
        print "for word in ${words[2,CURRENT-1]}; do"
        print "    case $word in"
        print "    (" all_words("", "|") ") command=$word; break ;;"
        print "    esac"
        print "done"
    }
    print "case $command in"
    for (i = 1; i <= count; i++) {
        what = commands[i]
        print "(" quote(what) ")"
        print "    _arguments -s \\"
        for (j = 1; j <= options[what]; j++)
            print "        " zsh_option(what, j) " \\"
        rest = ""
        for (j = 1; j <= words[what]; j++)
            rest = rest (j == 1 ? "" : " ") word[what, j] \
                (about[what, j] == "" ? "" : "\\:\"" zsh_about(about[what, j]) "\"")
        if (what != "")
            print "        '1: :' \\"
        if (rest != "" && !direct[what])
            print "        " quote((what == "" ? 1 : 2) ":command:((" rest "))") " \\"
        if (files[what])
            print "        '*:file:_files' \\"
        print ""
        print "    ;;"
    }
    print "esac"
}
function zsh_about(text) { gsub(/["\\`$]/, "", text); gsub(/:/, "\\:", text); return text }

END { if (shell == "bash") say_bash(); else say_zsh() }
