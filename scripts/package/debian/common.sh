#!/bin/sh
# dpkg replaces the files of a package while its daemons run, and a daemon reads some files long after it has started.
# So mesarch runs from hard links that dpkg does not know:
#
#     /usr/lib/mesarch/files        belongs to dpkg
#     /usr/lib/mesarch/builds/ID    hard links to the files of one installation
#     /usr/lib/mesarch/current      a symbolic link to the newest build, replaced atomically once that is complete
set -e
base=/usr/lib/mesarch
units="mesarch-ingress.service mesarch-cron.service mesarch-services.service mesarch-agent.service mesarch-master.service"

has_systemd() {
  [ -d /run/systemd/system ]
}

# Removes every build but the current one, unless a process runs its Node.
remove_unused_builds() {
  current=$(readlink "$base/current") || current=
  running=$(readlink /proc/[0-9]*/exe 2>/dev/null) || :
  for build in "$base"/builds/*; do
    [ "$build" != "$base/$current" ] || continue
    case $running in *"$build/node"*) ;; *) rm -rf "$build" ;; esac
  done
}
