#!/bin/sh
# Starts a RabbitMQ server that keeps all its files in one directory: rabbitmq.sh DATA HOST
export HOME="$1" RABBITMQ_NODENAME="rabbit@$2" RABBITMQ_USE_LONGNAME=true
export RABBITMQ_CONFIG_FILE="$1/rabbitmq.conf" RABBITMQ_CONF_ENV_FILE="$1/none"
export RABBITMQ_ADVANCED_CONFIG_FILE="$1/none.config" RABBITMQ_ENABLED_PLUGINS_FILE="$1/plugins"
export RABBITMQ_MNESIA_BASE="$1/db" RABBITMQ_LOG_BASE="$1/log" ERL_CRASH_DUMP="$1/crash"
# One scheduler that does not busy-wait, because all servers share one machine.
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"
(umask 077 && echo raftstress >"$HOME/.erlang.cookie")
exec /usr/lib/rabbitmq/bin/rabbitmq-server
