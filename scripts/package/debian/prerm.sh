# Tasks keep running: the agent's unit has KillMode=process, and mesarch.slice is left alone.
if [ "$1" = remove ] && has_systemd; then
  for unit in mesarch-drill.timer mesarch-drill.service $units; do deb-systemd-invoke stop "$unit" || :; done
  if systemctl --quiet is-active mesarch.slice; then
    echo "Tasks keep running. To stop them, run: systemctl stop mesarch.slice"
  fi
  if grep -qs '^# The mesarch agent adds' /etc/resolv.conf; then
    echo "/etc/resolv.conf still lists the agent's DNS forwarder. Delete that line when no task needs the names of services."
  fi
  if [ -S /var/lib/mesarch/ingress/proxy/master.sock ]; then
    echo "The ingress's HAProxy keeps running. To stop it, run: pkill -u mesarch-ingress haproxy"
  fi
fi
