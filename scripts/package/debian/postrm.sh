if [ "$1" = remove ] || [ "$1" = purge ]; then
  rm -f "$base/current" "$base/current.new"
  remove_unused_builds
  rmdir "$base/builds" "$base" 2>/dev/null || :
fi

if [ "$1" = purge ]; then
  for unit in $units; do
    rm -f "/etc/systemd/system/multi-user.target.wants/$unit"
    rm -rf "/var/cache/${unit%.service}"
  done
  rm -f /etc/systemd/system/timers.target.wants/mesarch-drill.timer
  # Keys, etcd's data and persistent volumes cannot be recreated, and tasks may still use their sandboxes.
  rmdir /var/lib/mesarch 2>/dev/null || [ ! -d /var/lib/mesarch ] || echo "Keeping the data in /var/lib/mesarch and the keys in /etc/mesarch."
fi

if [ "$1" != upgrade ] && has_systemd; then systemctl daemon-reload || :; fi
