package s3

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsretry "github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/clinkctl/clinkctl/internal/retry"
)

const outageMiddleware = "clinkctl:outage"

// isOutage reports whether a request has failed in a way that time may repair.
func isOutage(err error) bool {
	return err != nil && !isUntrusted(err) && awsretry.IsErrorRetryables(awsretry.DefaultRetryables).IsErrorRetryable(err) == aws.TrueTernary
}

// addOutageRetries puts rideOut below the SDK's brief retries, and above the signing of each attempt.
func (c *client) addOutageRetries(stack *middleware.Stack) error {
	return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc(outageMiddleware, c.rideOut), "Retry", middleware.After)
}

func removeOutageRetries(stack *middleware.Stack) error {
	_, err := stack.Finalize.Remove(outageMiddleware)
	return err
}

// rideOut repeats a request during an outage.
func (c *client) rideOut(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (out middleware.FinalizeOutput, metadata middleware.Metadata, err error) {
	policy := retry.Policy{Backoff: retry.Steps(), Retryable: isOutage, Sleep: c.sleep}
	isRepeated := false

	err = c.server.Do(ctx, policy, func() (err error) {
		request := in.Request.(*smithyhttp.Request).Clone()
		if isRepeated {
			if err := request.RewindStream(); err != nil {
				return err
			}
		}
		isRepeated = true

		out, metadata, err = next.HandleFinalize(ctx, middleware.FinalizeInput{Request: request})
		return err
	})
	return out, metadata, err
}

// outages has what a client needs to ride them out.
type outages struct {
	server *retry.Server // nil if the job sets retries
	sleep  func(context.Context, time.Duration) error
}
