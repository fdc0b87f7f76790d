create_users() {
  for user in mesarch-master mesarch-services mesarch-cron mesarch-ingress mesarch-etcd; do
    getent group "$user" >/dev/null || groupadd --system "$user"
    getent passwd "$user" >/dev/null || useradd --system --gid "$user" --home-dir /nonexistent --shell /usr/sbin/nologin "$user"
  done
}

activate_build() {
  # Before the switch, so that the previous build survives: a command may be about to start from it.
  remove_unused_builds
  mkdir -p "$base/builds"
  build=$(mktemp -d "$base/builds/$(cat "$base/files/VERSION").XXXXXX")
  cp -al "$base/files/." "$build"
  chmod 755 "$build"
  # The link must not reach the disk before the build.
  sync --file-system "$build"
  ln -sfn "builds/${build##*/}" "$base/current.new"
  mv -T "$base/current.new" "$base/current"
}

if [ "$1" = configure ]; then
  umask 022
  create_users
  mkdir -p /var/lib/mesarch
  if [ -L "$base/current" ]; then is_upgrade=yes; else is_upgrade=no; fi
  activate_build
  if has_systemd; then
    systemctl daemon-reload || :
    # On a new host, setup or join applies it. A file of the same name in /etc/sysctl.d takes precedence.
    [ ! -e /etc/mesarch/host.json ] || /lib/systemd/systemd-sysctl 60-mesarch.conf || :
    for unit in $units; do
      if systemctl --quiet is-active "$unit"; then
        # An unattended upgrade must not restart all masters at the same time.
        echo "$unit still runs the previous version. When the cluster is healthy, run: systemctl restart $unit"
      elif [ $is_upgrade = no ] && systemctl --quiet is-enabled "$unit"; then
        # The package was removed, and is installed again.
        deb-systemd-invoke start "$unit" || :
      fi
    done
    if [ $is_upgrade = no ] && systemctl --quiet is-enabled mesarch-drill.timer; then deb-systemd-invoke start mesarch-drill.timer || :; fi
  fi
  [ -n "$2" ] || echo "Next, run 'mesarch setup' on the first host, and 'mesarch join' on the others."
fi
