package deploy

import "testing"

func TestCronJobs(t *testing.T) {
	u := newUser(t)
	const create = "skein service create -d --no-resolve-image --entrypoint /app "
	u.run(create+"--label skein.cron.schedule=@daily $APP:v1", 1, "replicated-job")
	u.run(create+"--name cron-ticks --mode replicated-job --label 'skein.cron.schedule=@every 2s' --label skein.cron.history=100 $APP:v1 exit 0 saved", 0)
	u.await("skein cron history cron-ticks -f run=1", "succeeded")
	u.run("skein freeze cron-ticks", 0)
	u.await("skein decision ls -f object=cron-ticks", "run 1 starts", "is frozen")
	u.await("skein cron logs cron-ticks 1", "saved")
	u.run("skein service rm cron-ticks", 0)

	u.run(create+"--name cron-fails --mode replicated-job --label 'skein.cron.schedule=0 0 29 2 *' --restart-max-attempts 1 --restart-delay 1ms $APP:v1 exit 3 no disk", 0)
	u.run("skein cron run cron-fails", 1, "no disk\nno disk", "run 1 of cron-fails failed", "(3)")
}
