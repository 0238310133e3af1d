// This program uses a client that oapi-codegen has generated beside it.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

func main() {
	ctx := context.Background()
	client, err := NewClientWithResponses(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var body PutUsersJSONRequestBody
	if err := json.Unmarshal([]byte(`[{"ID":"u1","segment":"go"},{"ID":"u2","segment":"go"}]`), &body); err != nil {
		log.Fatal(err)
	}
	written, err := client.PutUsersWithResponse(ctx, nil, body)
	if err != nil || written.JSON200 == nil {
		log.Fatal(written, err)
	}
	version := written.HTTPResponse.Header.Get("Headcount-Version")
	counted, err := client.GetCountWithResponse(ctx, "go", &GetCountParams{HeadcountMinVersion: &version})
	if err != nil || counted.JSON200 == nil {
		log.Fatal(counted, err)
	}
	fmt.Println(counted.JSON200.UsersCount)
}
