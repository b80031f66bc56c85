package destination

func init() { partSize = 5 << 20 } // the least there is
