@skip go run ./cmd/install # it compiles Skein; TestMachines installs the client of its release instead
@skip skein machine add # TestMachines reads this command and the following ones from the page, and compares their output
@skip skein deploy # TestMachines
@skip curl # TestMachines
@skip skein status # TestMachines
@skip skein scale # TestMachines
@skip skein deploy # TestMachines
@skip curl # TestMachines
