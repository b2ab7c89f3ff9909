# The Slack app of one site. docs/how-to/notifications.md#chat-services says how to install it.
display_information:
  name: Lightsout
  description: Notifications and approval requests for your machines
features:
  app_home:
    messages_tab_enabled: true
    messages_tab_read_only_enabled: false
  bot_user:
    display_name: Lightsout
  slash_commands:
    - command: /lightsout
      description: Check status or run a Lightsout command
      usage_hint: status | why <machine> | hold <machine> 2h | freeze
      should_escape: false
oauth_config:
  scopes:
    bot:
      - chat:write
      - commands
      - channels:read # finds a channel by its name, and checks who is in it
      - groups:read # the same for private channels
      - users:read # distinguishes members from guests
settings:
  interactivity:
    is_enabled: true
  socket_mode_enabled: true
  token_rotation_enabled: false
