@skip machine ls # TestMachines/recovery-page reads this command and the following ones from the page, and compares their output
@skip machine replace # TestMachines
@skip restore shop_pg # TestMachines
@skip --force-new-cluster # TestMachines
@skip context accept # TestMachines
@skip net check # TestMachines
@skip machine restore # TestMachines
@skip volume failover # TestMachines
@skip backup resume # TestMachines
@skip swarm recovery # TestMachines
@skip root@c skein swarm leave # TestMachines
@skip --check # TestMachines
@skip restore --all # TestMachines
@skip swarm leave # TestMachines
