import { type HelpByKind, step } from "./entry.ts";

/** BMCs, outlets and batteries. */
export const powerHelp = {
  "host-down": {
    meaning: "A Proxmox host does not respond, and none of its VMs is known to serve. The VMs count as one failure.",
    causes: "The host has lost power, hangs, restarts, or has lost its network.",
    steps: [
      step("If the message says that the host is booting or flashing, wait. Otherwise check the host, and start it"),
      step(
        "If it stays down and pods are stuck, unplug it. Check in Proxmox that no other host runs the VM, and confirm each VM",
        'lightsout attest <machine> off --reason "it is unplugged"',
      ),
      step("When the host is back, start any VM that has not started with it", "lightsout power on <machine>"),
    ],
  },
  "bmc-lost": {
    meaning: "The machine is down, and Lightsout cannot recover it because its BMC is unusable.",
    causes: "The machine lost all power, the management network is down, or the BMC's password or certificate changed.",
    steps: [
      step("Test the connection and the login", "lightsout doctor <machine>"),
      step("If the machine has switched outlets, use them to restart the BMC", "lightsout revive <machine>"),
      step("Otherwise check its power and network cables on site"),
      step(
        "If the message asks you to unplug the machine, do so and confirm it. That frees its pods and volumes",
        'lightsout attest <machine> off --reason "it is unplugged"',
      ),
      step("After you confirm, leave it unplugged until you are told that you may plug it in"),
    ],
  },
  "outlets-lost": {
    meaning: "The machine is down, and Lightsout cannot recover it because its PDU or smart plug is unusable.",
    causes: "The PDU or plug lost power or its network, or its credentials changed.",
    steps: [
      step("Test the connection and the login", "lightsout doctor <machine>"),
      step("Restore access to the outlets, or power-cycle the machine manually"),
    ],
  },
  bmc: {
    meaning: "Lightsout has been unable to read the BMC for 5 minutes, and could not use it to recover the machine.",
    causes: "A management network failure, a hung BMC, or a changed password or certificate.",
    steps: [
      step("Test the connection and the login", "lightsout doctor <machine>"),
      step("For a rejected login or certificate, correct the BMC's settings in lightsout.yaml and reload"),
      step("If the BMC returns errors, restart it. The machine keeps running", "lightsout restart-bmc <machine>"),
    ],
  },
  outlets: {
    meaning: "Lightsout has been unable to read the outlets of a machine without a BMC for 5 minutes, and could not recover it.",
    causes: "The PDU or smart plug is offline, or its address or credentials changed.",
    steps: [step("Test the connection and the login, and fix what fails", "lightsout doctor <machine>")],
  },
  firmware: {
    meaning: "A firmware update has been unfinished for over an hour. It blocks shutdowns, restarts and recovery.",
    causes: "The update is slow or stuck, or the BMC stopped responding during the update.",
    steps: [
      step("See the last known state of the update", "lightsout why <machine>"),
      step("Check the BMC or the console. Leave the power on while the update makes progress: an interruption can ruin the mainboard"),
    ],
  },
  "bmc-hands": {
    meaning: "The BMC is still not responding after Lightsout power-cycled the machine's outlets.",
    causes: "A loose network cable, a power cable on a different outlet, or a broken BMC.",
    steps: [step("Check the cables on site, or have the BMC replaced. Then test it", "lightsout doctor <machine>")],
  },
  "bmc-critical": {
    meaning: "The BMC sent a critical hardware event in the last 24 hours.",
    causes: "A failed power supply, fan, drive or memory module, or overheating.",
    steps: [
      step("Read the event log", "lightsout log <machine>"),
      step("Blink the machine's locator light, and replace the failed part", "lightsout identify <machine>"),
    ],
  },
  "bmc-warning": {
    meaning: "The BMC sent a hardware warning in the last 24 hours.",
    causes: "Corrected memory errors, a high temperature, or a degraded part.",
    steps: [step("Read the event log, and plan a repair if the warning repeats", "lightsout log <machine>")],
  },
  "bmc-subscriptions": {
    meaning: "The BMC's event subscription is not as configured, so hardware warnings may be missed.",
    causes: "The BMC has no free subscription slot, or rejects the request.",
    steps: [
      step("Read the BMC's response", "lightsout doctor <machine>"),
      step("Delete unused subscriptions on the BMC, and check the privileges of Lightsout's BMC user"),
    ],
  },
  "console-unrecorded": {
    meaning: "The serial console has been unavailable for 15 minutes, or busy for 12 hours. A kernel panic would not be recorded.",
    causes: "Serial over LAN is disabled, or another client is connected.",
    steps: [
      step("Enable Serial over LAN, disconnect other clients, and test the console", "lightsout console <machine>"),
      step("If you do not need the recording, set recordConsole: false for the machine"),
    ],
  },
  hardware: {
    meaning: "The BMC has reported a failed or degraded power supply, fan, memory module or drive for at least 15 minutes.",
    causes: "A broken or worn part, an unplugged power cord, or a dead power feed if many machines are affected.",
    steps: [
      step("Read the event log", "lightsout log <machine>"),
      step("Blink the machine's locator light, and replace the part", "lightsout identify <machine>"),
      step("If you can live with the fault, accept it", "lightsout accept <problem> <machine>"),
    ],
    notes: ["Nothing is restarted. Health is read hourly, so a repair can take over an hour to show. A silent BMC clears nothing."],
  },
  "ups-fault": {
    meaning: "A UPS has reported a worn battery, bypass, overload or an alarm for 10 minutes.",
    causes: "An old battery, too much load, a bypass switch left on after maintenance, or a fault in the UPS.",
    steps: [
      step("See what the UPS reports, and fix the cause", "lightsout doctor"),
      step("If you can live with the fault, accept it", "lightsout accept <problem>"),
    ],
  },
  ups: {
    meaning: "A UPS is on battery, reports a forced shutdown, is draining unexpectedly, or cannot be read.",
    causes: "A utility power failure, an unreachable NUT server, or a UPS driver that reports a wrong status.",
    steps: [
      step("Check the battery, and restore utility power", "lightsout capacity"),
      step("If the state is unknown, test the connection to NUT", "lightsout doctor"),
    ],
    notes: ["While the state is unknown, Lightsout neither shuts machines down nor powers them back on."],
  },
  "battery-off": {
    meaning: "The UPS battery is running down, and machines that should have shut down are still on.",
    causes: "The shutdown failed, or a guard is blocking it.",
    steps: [
      step("See what stopped the shutdown", "lightsout why <machine>"),
      step("Shut the machines down manually before the battery is empty, or restore utility power"),
    ],
  },
  "battery-back": {
    meaning: "Utility power is back, but machines that were shut down to save battery are still down.",
    causes: "They failed to boot, their BMCs are unreachable, or they are quarantined. Or the NUT server runs on one of them.",
    steps: [
      step("If NUT is down, check that utility power is back, and start the machines", "lightsout cold-start"),
      step("See what stopped the machine", "lightsout why <machine>"),
      step("Fix the cause, and power the machine on", "lightsout power on <machine>"),
    ],
  },
} satisfies HelpByKind;
