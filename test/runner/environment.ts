// Vitest runs this before each test file, so that no test, and no program that it starts, depends on the caller's settings.

for (const name of ["FORCE_COLOR", "NO_COLOR", "NODE_DISABLE_COLORS", "CLICOLOR", "CLICOLOR_FORCE"]) delete process.env[name];

// Under a stricter umask, every file would be private, and the tests of file modes would prove nothing.
process.umask(0o022);
