@skip skein deploy # needs Docker's daemon: TestMachines with -long has these commands, and Debian's Docker
