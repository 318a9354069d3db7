#!/bin/sh
# Flags go to the broker, and any other command runs as it is. Without arguments the broker reads the configuration that
# the user has replaced.
if [ $# = 0 ]; then
  config=/nats-server.conf
  if cmp -s $config /usr/share/pipit/nats-server.conf && [ -e /etc/nats/nats-server.conf ]; then
    config=/etc/nats/nats-server.conf
  fi
  set -- --config $config
fi
case $1 in
  -*) set -- nats-server "$@" ;;
esac
exec "$@"
