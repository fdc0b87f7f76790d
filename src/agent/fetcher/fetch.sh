# Fetches one URI into a sandbox, which is the working directory, as the task's user. The agent writes the variables below and
# this script to the standard input of a shell. When that input closes, by an abort or the agent's death, all processes are killed.
#
#   request   the configuration for curl(1), or
#   file      a path on this host (`otherwise` is tried if it is missing; nothing is read if it has the version `cached`), or
#   uri       a URI for the Hadoop client, which is in $HADOOP_HOME or on the PATH; if all three are empty, descriptor 3 is read
#   name      the path in the sandbox; if empty, the content goes to standard output
#   link      if set, a symbolic link with this name points to the file, unless the name is taken
#   program   if set, the file is made executable
#   archive   tar, zip or gz, if the file is to be unpacked
#   gunzipped the file name for the content of a gz archive
#   drop      if set, only the content of the archive is kept
#
# Descriptor 5 receives a report on the transfer, in the form of HTTP headers: see transfer.ts.
# Exit status: 0 on success, 2 if the content cannot be read, 3 if it cannot be unpacked, 4 if it cannot be put into the sandbox.

# Files are first created in a new directory. The sandbox may contain symbolic links to any path, whereas an empty directory has none
# that tar(1) or unzip(1) could follow. Then cp(1) hard-links the files into the sandbox, and replaces symbolic links in its way.
bring() {
  new=$(mktemp -d ./.fetched.XXXXXX) || exit 4
  trap clean_up EXIT
  got=$new/file/$name
  mkdir -p "${got%/*}" || exit 4
  content > "$got" || exit 2
  [ -z "$program" ] || chmod 755 "$got"
  if [ -n "$archive" ]; then
    mkdir "$new/unpacked" && unpack "$got" "$new/unpacked" || exit 3
    cp -alf "$new/unpacked/." . && chmod u+rwx . || exit 4
    # The archive does not replace its own content.
    [ -z "$drop" ] && [ ! -e "$new/unpacked/$name" ] || return 0
  fi
  cp -alf "$new/file/." . || exit 4
  [ -z "$link" ] || [ -e "./$link" ] || [ -L "./$link" ] || ln -s -- "$name" "./$link" || exit 4
}

content() {
  if [ -n "$request" ]; then
    { download 2>&1 | check_response; } 6>&1
  elif [ -n "$uri" ]; then
    "${HADOOP_HOME:+$HADOOP_HOME/bin/}hadoop" fs -cat "$uri"
  elif [ -z "$file" ]; then
    cat <&3
  else
    [ -e "$file" ] || [ ! -e "$otherwise" ] || file=$otherwise
    read_file
  fi
}

# The body goes to descriptor 6. Headers and errors go to standard error, which is a pipe of this user, so curl may open it by name.
download() {
  printf '%s\n' "$request" | curl --disable --dump-header /dev/stderr --config - >&6
  printf '\nexit %s\n' "$?"
}

# True if curl succeeded and the last response, if it was HTTP, had status 200.
check_response() {
  status=200 result=
  while read -r first second; do
    case $first in
      curl:) printf '%s\n' "$first $second" >&2 ;;
      HTTP/*) status=${second%%[!0-9]*} ;;
      [0-9][0-9][0-9]) status=200 ;;
      exit) result=$second ;;
    esac
    printf '%s\n' "$first $second" >&5
  done
  case $result in
    0) [ "$status" = 200 ] && return; echo "the server responded with status $status instead of 200" >&2 ;;
    126 | 127) echo "curl is not installed, or cannot be run" >&2 ;;
  esac
  return 1
}

read_file() {
  if [ -e "$file" ] && [ ! -f "$file" ]; then
    echo "$file is not a file" >&2
    return 1
  fi
  if [ -z "$name" ] && [ -r "$file" ]; then
    # Where stat(1) has other options, no version equals the last one.
    version=$(stat -L -c '%d %i %s %y %z' "$file" 2> /dev/null) || version="$$ $(date)"
    [ "$version" != "$cached" ] || { echo "HTTP/1.1 304" >&5; return 1; }
    printf 'HTTP/1.1 200\nETag: %s\n' "$version" >&5
  fi
  cat "$file"
}

# For unzip(1), exit status 1 is only a warning.
unpack() {
  case $archive in
    tar) tar -xof "$1" -C "$2" ;;
    zip) unzip -qo "$1" -d "$2" || [ $? = 1 ] ;;
    gz) gzip -dc < "$1" > "$2/$gunzipped" ;;
  esac
}

# Without write permission nothing can be removed from a directory.
clean_up() {
  [ -z "$archive" ] || find "$new" -type d ! -perm -700 -exec chmod u+rwx {} +
  rm -rf "$new"
}

end_with_agent() {
  cat
  kill -s KILL -- "-$$"
}

main() {
  umask 022
  if [ -n "$name" ]; then bring; else content || exit 2; fi
}

# This is one compound command, so that the shell has read all of it before end_with_agent reads standard input.
{
  exec 4<&0
  end_with_agent <&4 > /dev/null 2>&1 5>&- &
  main < /dev/null 4<&-
  exit
}
