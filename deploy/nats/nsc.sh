#!/bin/sh
# The users of nats-server.conf, for servers that trust an operator's signatures: made with nsc, in this folder. docs/how-to/nats.md goes through it.
#
#   sh nsc.sh          then start the servers with the file it wrote:   include "lightsout.conf"
#
# With an operator of your own leave out the first command and the last, and push the account to your servers instead (nsc push).
set -eu
umask 077

nsc add operator --name lightsout --sys

# One site of Lightsout, and nothing else. A second site gets an account of its own.
nsc add account --name LIGHTSOUT
nsc edit account --name LIGHTSOUT --js-mem-storage -1 --js-disk-storage -1

# Lightsout itself: all workers of the site.
nsc add user --account LIGHTSOUT --name worker \
  --allow-pub 'lightsout.>,$JS.API.>,$JS.ACK.>,$KV.>' \
  --allow-sub 'lightsout.*.in,lightsout.*.in.>,_INBOX.worker.>' \
  --allow-pub-response

# A program that sends events. Repeat it for each, with a name and an inbox of its own.
nsc add user --account LIGHTSOUT --name door \
  --allow-pub 'lightsout.*.in,lightsout.*.in.>' \
  --allow-sub '_INBOX.door.>'

# A program that reads the event feed.
nsc add user --account LIGHTSOUT --name subscriber \
  --deny-pub '>' \
  --allow-sub 'lightsout.*.out.>'

for user in worker door subscriber; do
  nsc generate creds --account LIGHTSOUT --name "$user" --output-file "$user.creds"
done
nsc generate config --mem-resolver --config-file lightsout.conf
