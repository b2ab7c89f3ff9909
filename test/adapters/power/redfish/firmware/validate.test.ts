import { expect, test } from "vitest";
import type { BiosSettings } from "#adapters/power/firmware/port.ts";
import { createValidator } from "#adapters/power/redfish/firmware/validate.ts";

const choice = (...names: string[]) => ({ Type: "Enumeration", Value: names.map((ValueName) => ({ ValueName })) });
const entries = {
  Profile: choice("Fast", "Custom"),
  CStates: { ...choice("On", "Off"), ReadOnly: true },
  Cores: choice("All", "2"),
  Delay: { Type: "Integer", LowerBound: 10, UpperBound: 60, ScalarIncrement: 5 },
  Pattern: { Type: "Integer", LowerBound: 0, UpperBound: -1 },
  Quiet: { Type: "Boolean" },
  Tag: { Type: "String", MaxLength: 4, ValueExpression: "^[a-z]*$" },
  RestoreDefaults: choice("Yes", "No"),
};
const current = {
  Profile: "Fast",
  CStates: "Off",
  Cores: "All",
  Delay: 10,
  Pattern: 0,
  Quiet: true,
  Tag: "",
  RestoreDefaults: "No",
  Order: "a",
};
const term = { MapFromAttribute: "Profile", MapFromCondition: "NEQ", MapFromProperty: "CurrentValue", MapFromValue: "Custom" };
const registry = { entries: new Map(Object.entries(entries)), locks: [{ MapFrom: [term], MapToAttribute: "CStates", MapToValue: true }] };

test.each<[BiosSettings, string]>([
  [{ Cores: "2", Delay: 60, Pattern: 7, RestoreDefaults: "No", Quiet: false, Tag: "abcd" }, ""],
  [{ Cores: 2 }, 'must be one of "All", "2", not 2'],
  [{ Delay: "15" }, 'must be a whole number, not "15"'],
  [{ Delay: 5 }, "must be at least 10, not 5"],
  [{ Delay: 65 }, "must be at most 60, not 65"],
  [{ Delay: 12 }, "must be 10 plus a multiple of 5, not 12"],
  [{ Quiet: "No" }, 'must be true or false, not "No"'],
  [{ Tag: 1 }, "must be text in quotes, not 1"],
  [{ Tag: "abcde" }, 'must be at most 4 characters long, not "abcde"'],
  [{ Tag: "A" }, 'must be text that matches ^[a-z]*$, not "A"'],
  [{ CStates: "On" }, 'is read-only while Profile is "Fast"'],
  [{ CStates: "On", Profile: "Custom" }, ""],
  [{ CStatus: "On" }, "is not a BIOS setting of this machine (similar: CStates)"],
  [{ c_states: "On" }, "is not a BIOS setting of this machine (similar: CStates)"],
  [{ Order: "b" }, "is not in the BIOS's attribute registry"],
  [{ SetupPassword: "hidden" }, "is a password, which Lightsout does not set"],
  [{ RestoreDefaults: "Yes" }, "restores factory settings, which Lightsout never does"],
])("%j: %s", (settings, why) => {
  const validate = createValidator(registry, current, settings);
  expect(Object.entries(settings).flatMap(([name, value]) => validate(name, value) ?? [])).toEqual(why === "" ? [] : [why]);
});
