@skip machine add # TestMachines/machines-page reads this command and the following ones from the page, and compares their output
@skip machine reboot # TestMachines
@skip machine rm # TestMachines
