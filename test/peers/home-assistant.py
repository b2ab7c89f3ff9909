"""Home Assistant's own core, logins, HTTP server and REST API, with two plugs in place of a radio integration.

Usage: home-assistant.py <empty folder> <port>. Prints the tokens of an administrator and of a user as JSON.
"""

import asyncio
import json
import sys
import time

from homeassistant import auth, bootstrap, config_entries, core, loader
from homeassistant.auth.const import GROUP_ID_ADMIN, GROUP_ID_USER
from homeassistant.auth.models import TOKEN_TYPE_LONG_LIVED_ACCESS_TOKEN
from homeassistant.components import api
from homeassistant.components.http.config import HTTP_STORAGE_SCHEMA
from homeassistant.components.http.server import make_server


async def token_of(hass, group):
    user = await hass.auth.async_create_user(group, group_ids=[group])
    refresh = await hass.auth.async_create_refresh_token(user, client_name=group, token_type=TOKEN_TYPE_LONG_LIVED_ACCESS_TOKEN)
    return hass.auth.async_create_access_token(refresh)


async def main(folder, port):
    hass = core.HomeAssistant(folder)
    hass.config.skip_pip = True
    loader.async_setup(hass)
    hass.config_entries = config_entries.ConfigEntries(hass, {})
    await bootstrap.async_load_base_functionality(hass)
    hass.auth = await auth.auth_manager_from_config(hass, [], [])
    # The integration `http` would look at the network, and listen on all of it if the port is taken.
    hass.http = make_server(hass, HTTP_STORAGE_SCHEMA({"server_host": ["127.0.0.1"], "server_port": port}))
    await hass.http.async_bind()
    # The second failed login bans its sender.
    await hass.http.async_initialize(cors_origins=[], use_x_forwarded_for=False, login_threshold=2, is_ban_enabled=True, use_x_frame_options=True)
    await api.async_setup(hass, {})

    @core.callback
    def switch(call):
        hass.states.async_set(call.data["entity_id"], call.service.removeprefix("turn_"))

    for service in ("turn_on", "turn_off"):
        hass.services.async_register("switch", service, switch)
    hass.states.async_set("switch.plug", "on")
    hass.states.async_set("sensor.plug_power", "0.18", {"unit_of_measurement": "kW"})
    # Both went off an hour ago, and a client has read that. One of them keeps reporting.
    for entity in ("switch.reports", "switch.silent"):
        hass.states.async_set(entity, "off", timestamp=time.time() - 3600)
        hass.states.get(entity).as_dict_json
    await hass.async_start()
    await hass.http.start()
    print(json.dumps({"admin": await token_of(hass, GROUP_ID_ADMIN), "user": await token_of(hass, GROUP_ID_USER)}), flush=True)
    while True:
        hass.states.async_set("switch.reports", "off")
        await asyncio.sleep(2)


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
