#!/bin/sh
# Creates the users of nats-server.conf with nsc, in this folder, for servers in operator mode. See docs/how-to/two-hosts.md#nats-store.
#
#   sh nsc.sh          then start the servers with the file it wrote:   include "lightsout.conf"
#
# If you already have a NATS operator, skip the first and last commands, and push the account to your servers instead (nsc push).
set -eu
umask 077

nsc add operator --name lightsout --sys

# A dedicated account for one Lightsout site. Create a separate account for each site.
nsc add account --name LIGHTSOUT
nsc edit account --name LIGHTSOUT --js-mem-storage -1 --js-disk-storage -1

# Shared by all Lightsout instances of the site.
nsc add user --account LIGHTSOUT --name worker \
  --allow-pub 'lightsout.>,$JS.API.>,$JS.ACK.>,$KV.>' \
  --allow-sub 'lightsout.*.in,lightsout.*.in.>,_INBOX.worker.>' \
  --allow-pub-response

# A program that sends events. Repeat for each program, with a separate name and inbox.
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
